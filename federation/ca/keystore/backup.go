package keystore

import (
	"errors"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

// Backup is the plaintext of the keys in a backup.
type Backup struct {
	Intermediate CA      `json:"intermediate"`
	Root         *CA     `json:"root,omitempty"`
	Keyring      Keyring `json:"keyring"`
	UpdateKeys   []byte  `json:"updateKeys,omitempty"`
}

// Export returns all secrets that are unsealed here. The caller must seal them immediately.
func (k *Store) Export() (keys Backup, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.intermediate == nil {
		return keys, errors.New("this replica does not hold the region's certificate authority; take the backup on a voter, see federator status")
	}
	keys.Keyring, keys.Intermediate = k.keyring, k.cas[SecretIntermediate]
	if k.keyring.Version < k.savedKeyring.Version { // Raft has not replayed it since the start
		keys.Keyring = k.savedKeyring
	}
	if len(keys.Keyring.Keys) == 0 {
		return keys, errors.New("this replica has no gossip key yet; repeat the backup when it is ready")
	}
	keys.UpdateKeys = k.updateKeys
	keys.Intermediate.JWT = nil // a restored region creates a new JWT key
	if root, ok := k.cas[SecretRoot]; ok {
		keys.Root = &root
	}
	return keys, nil
}

// Seal encrypts the keys to the recipients of the backup.
func (k Backup) Seal(recipients []string) ([]byte, error) { return sealJSON(k, recipients) }

// OpenBackup opens the keys of a backup.
func OpenBackup(blob []byte, key *identity.SealKey) (keys Backup, err error) {
	err = unsealJSON(blob, key, &keys)
	return keys, err
}

// Secrets returns the Raft command that restores a region's secrets, encrypted to recipient, the restored replica's key.
func (k Backup) Secrets(ca *identity.Intermediate, recipient string) (*state.PutSecrets, error) {
	ring, err := SealKeyring(k.Keyring, []string{recipient})
	if err != nil {
		return nil, err
	}
	secrets, err := ForRegion(ca, recipient, ring)
	if err == nil && k.UpdateKeys != nil {
		write := state.SecretWrite{Name: SecretUpdateKeys, Recipients: []string{recipient}}
		write.Blob, err = identity.Seal(k.UpdateKeys, recipient)
		secrets.Secrets = append(secrets.Secrets, write)
	}
	if err != nil || k.Root == nil {
		return secrets, err
	}
	holders := []string{recipient, k.Root.Recovery} // the recovery key must be able to open the root too
	root := *k.Root
	root.Generation = 0 // the restored secret gets a new generation
	blob, err := SealCA(root, holders)
	if err != nil {
		return nil, err
	}
	secrets.Secrets = append(secrets.Secrets, state.SecretWrite{Name: SecretRoot, Blob: blob, Recipients: holders})
	return secrets, nil
}
