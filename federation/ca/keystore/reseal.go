package keystore

import (
	"errors"
	"slices"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

// Recipients returns the public keys to which the named secret must be sealed (encrypted). Gossip keys and ACME update keys go to
// all replicas. CAs go only to caHolders, and the root also to the recovery key.
func (k *Store) Recipients(name string, caHolders, allReplicas []string) []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch name {
	case SecretKeyring, SecretUpdateKeys:
		return allReplicas
	case SecretRoot:
		if recovery := k.cas[name].Recovery; recovery != "" {
			return append(slices.Clone(caHolders), recovery)
		}
	}
	return caHolders
}

// SealFor encrypts a secret again for new recipients. It returns nil, nil unless this replica has the plaintext of exactly
// s.Generation, because it would otherwise overwrite the secret with different content.
func (k *Store) SealFor(s state.Secret, recipients []string) ([]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	name := s.Name
	switch {
	case k.generations[name] != s.Generation || k.locked[name] != nil: // locked has the errors of unsealing
		return nil, nil
	case len(recipients) == 0:
		return nil, errors.New("no replica is left to seal the region's secrets to")
	case k.cas[name].Key != nil:
		write, err := k.cas[name].Write(name, s.Generation, recipients)
		return write.Blob, err
	case name == SecretUpdateKeys:
		return identity.Seal(k.updateKeys, recipients...)
	case name == SecretKeyring && len(k.keyring.Keys) > 0:
		return SealKeyring(k.keyring, recipients)
	}
	return nil, nil
}

// Rewind lowers the generation of the copy on disk to the region's generation, and reports whether the copy
// was ahead. That happens when a backup is restored into an existing data directory. s must be the region's newest version.
func (k *Store) Rewind(s state.Secret) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.cas[s.Name].Generation <= s.Generation {
		return false
	}
	k.generations[s.Name] = s.Generation
	return true
}
