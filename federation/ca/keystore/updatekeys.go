package keystore

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

// Region is the Raft state that has the secrets.
type Region interface {
	Secrets() []state.Secret
	Replicas() []*catalog.Replica
}

// UpdateKeys stores the TSIG keys with which ACME clients sign DNS updates, as opaque bytes in the secret [SecretUpdateKeys].
type UpdateKeys struct {
	Store  *Store
	Region Region
}

// Open returns the current content, which is nil if it has never been written. The caller must not change it.
func (u UpdateKeys) Open() (content []byte, generation uint64, err error) {
	secrets := slices.DeleteFunc(u.Region.Secrets(), func(s state.Secret) bool { return s.Name != SecretUpdateKeys })
	_ = u.Store.Refresh(secrets) // the error is read from k.locked below
	k := u.Store
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.updateKeys, k.generations[SecretUpdateKeys], k.locked[SecretUpdateKeys]
}

// Seal returns the Raft command that stores content, encrypted to all replicas, if the secret still has the given generation.
func (u UpdateKeys) Seal(content []byte, generation uint64) (state.Command, error) {
	var recipients []string
	for _, replica := range u.Region.Replicas() {
		recipients = append(recipients, replica.Recipient)
	}
	blob, err := identity.Seal(content, recipients...)
	return &state.PutSecrets{Secrets: []state.SecretWrite{{Name: SecretUpdateKeys, Blob: blob, Recipients: recipients, Expect: generation}}}, err
}
