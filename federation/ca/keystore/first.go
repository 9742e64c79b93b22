package keystore

import (
	"crypto/rand"
	"time"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

// FirstIntermediate creates the CA of the first region.
func FirstIntermediate(root *identity.Root, region string, ttl time.Duration, now time.Time) (*identity.Intermediate, error) {
	key, err := identity.NewKey()
	if err != nil {
		return nil, err
	}
	const firstEpoch = 1
	cert, err := root.SignIntermediate(region, firstEpoch, key.Public(), ttl, now)
	if err != nil {
		return nil, err
	}
	keyDER, err := identity.MarshalKey(key)
	if err != nil {
		return nil, err
	}
	return identity.OpenIntermediate(cert.Raw, root.Certificate.Raw, keyDER)
}

// First returns the Raft command with the secrets of a new federation: the root, the region's CA and a new gossip key. All are
// sealed (encrypted) to recipient, the first replica's public key. The root is also sealed to the recovery key.
func First(root *identity.Root, ca *identity.Intermediate, recipient, recovery string) (*state.PutSecrets, error) {
	rootKey, err := root.MarshalKey()
	if err != nil {
		return nil, err
	}
	sealedRoot, err := SealCA(CA{Certificate: root.Certificate.Raw, Key: rootKey, Recovery: recovery}, []string{recipient, recovery})
	if err != nil {
		return nil, err
	}
	gossipKey := make([]byte, 32)
	rand.Read(gossipKey) // never fails: crypto/rand crashes the program instead
	sealedRing, err := SealKeyring(Keyring{Version: 1, Keys: [][]byte{gossipKey}}, []string{recipient})
	if err != nil {
		return nil, err
	}
	secrets, err := ForRegion(ca, recipient, sealedRing)
	if err != nil {
		return nil, err
	}
	secrets.Secrets = append(secrets.Secrets, state.SecretWrite{Name: SecretRoot, Blob: sealedRoot, Recipients: []string{recipient, recovery}})
	return secrets, nil
}

// ForRegion returns the Raft command with a new region's CA, sealed to its first replica, and its sealed gossip keyring.
func ForRegion(ca *identity.Intermediate, recipient string, sealedRing []byte) (*state.PutSecrets, error) {
	key, err := ca.MarshalKey()
	if err != nil {
		return nil, err
	}
	sealed, err := SealCA(CA{Certificate: ca.Certificate.Raw, Root: ca.Root.Raw, Key: key, Holders: []string{recipient}}, []string{recipient})
	if err != nil {
		return nil, err
	}
	return &state.PutSecrets{Secrets: []state.SecretWrite{
		{Name: SecretIntermediate, Blob: sealed, Recipients: []string{recipient}},
		{Name: SecretKeyring, Blob: sealedRing, Recipients: []string{recipient}},
	}}, nil
}
