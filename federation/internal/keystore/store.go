// Package keystore holds the region's certificate authorities and gossip keys: sealed in
// its Raft, open in memory and nowhere else.
package keystore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"

	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

// The sealed secrets of a region, by name.
const (
	// SecretIntermediate is the region's CA, sealed to its voters.
	SecretIntermediate = "ca/intermediate"
	// SecretRoot is the trust domain's CA, sealed to the authority region's voters
	// and to the recovery key.
	SecretRoot = "ca/root"
	// SecretKeyring holds the gossip keys, sealed to every replica of the region.
	SecretKeyring = "gossip/keyring"
)

// CA is the plaintext of a sealed certificate authority.
type CA struct {
	Certificate []byte `json:"certificate"`
	// Root is the DER of the root that signed it; empty in the root's own secret.
	Root []byte `json:"root,omitempty"`
	Key  []byte `json:"key"`
	// Recovery is the recipient of the recovery key; in the root's secret only.
	Recovery string `json:"recovery,omitempty"`
}

// Keyring is the plaintext of the sealed gossip keyring.
type Keyring struct {
	// Version rises with every change; the highest counts.
	Version uint64 `json:"version"`
	// Keys has the primary first.
	Keys [][]byte `json:"keys"`
	// Stage is what a rotation waits for; see KeepKeyring in package rotation.
	Stage Stage `json:"stage,omitempty"`
	// Without names regions that an operator said not to wait for.
	Without []string `json:"without,omitempty"`
}

// Store holds what this replica could unseal: in memory, and nowhere else. Only
// the sealed form of the region's CA is kept beside it on disk, so that a voter
// whose certificate expired while it slept can mint its own before it listens.
type Store struct {
	key  *identity.SealKey
	file string // of the sealed intermediate
	Ring *gossip.Keyring

	mu           sync.Mutex
	generations  map[string]uint64 // that were opened, or are not for this replica
	intermediate *identity.Intermediate
	unsaved      []byte // the sealed intermediate, while the copy on disk is another
	root         *identity.Root
	recovery     string // recipient of the root's recovery key
	keyring      Keyring
	keyringFrom  uint64 // the generation that the keyring was opened from
	locked       map[string]error
}

// New returns a store that opens secrets with the key, keeps the sealed CA in the file, and
// gives the gossip keys to the ring.
func New(key *identity.SealKey, file string, ring *gossip.Keyring) *Store {
	return &Store{key: key, file: file, Ring: ring, generations: map[string]uint64{}, locked: map[string]error{}}
}

// OpenFile unseals the copy on disk, if there is one.
func (k *Store) OpenFile() error {
	blob, err := os.ReadFile(k.file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.openIntermediate(blob)
}

// Refresh unseals what is new among the region's secrets, and tries again what
// could not be. A secret that is not sealed to this replica is no error: it is not
// a voter then.
func (k *Store) Refresh(secrets []state.Secret) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	var errs []error
	for _, s := range secrets {
		if s.Generation <= k.generations[s.Name] {
			continue // or somebody read it before another refresh
		}
		err := k.open(s)
		k.locked[s.Name] = err
		if err != nil && !errors.Is(err, identity.ErrNotRecipient) {
			errs = append(errs, fmt.Errorf("secret %s: %w", s.Name, err))
			continue
		}
		k.generations[s.Name] = s.Generation
	}
	return errors.Join(errs...)
}

func (k *Store) open(s state.Secret) error {
	switch s.Name {
	case SecretIntermediate:
		return k.adoptIntermediate(s)
	case SecretRoot:
		return k.openRoot(s.Blob)
	case SecretKeyring:
		return k.openKeyring(s)
	}
	return nil
}

// adoptIntermediate unseals the region's CA, or drops it when this replica is no
// longer among its holders.
func (k *Store) adoptIntermediate(s state.Secret) error {
	if !slices.Contains(s.Recipients, k.key.Recipient()) {
		k.intermediate, k.unsaved = nil, nil
		if err := os.Remove(k.file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return identity.ErrNotRecipient
	}
	if err := k.openIntermediate(s.Blob); err != nil {
		return err
	}
	k.unsaved = s.Blob
	_ = k.save() // it is open whether the disk has room or not; Save tries again
	return nil
}

// save writes the sealed intermediate to disk, if that has another one.
func (k *Store) save() error {
	if k.unsaved == nil {
		return nil
	}
	err := identity.WriteFile(k.file, k.unsaved, 0o600)
	if err == nil {
		k.unsaved = nil
	}
	return err
}

// Save tries again to write to disk what found no room there.
func (k *Store) Save() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.save()
}

func (k *Store) openIntermediate(blob []byte) error {
	ca, err := unsealCA(blob, k.key)
	if err != nil {
		return err
	}
	k.intermediate, err = identity.OpenIntermediate(ca.Certificate, ca.Root, ca.Key)
	return err
}

func (k *Store) openRoot(blob []byte) error {
	ca, err := unsealCA(blob, k.key)
	if err != nil {
		k.root = nil
		return err
	}
	k.recovery = ca.Recovery
	k.root, err = identity.OpenRoot(ca.Certificate, ca.Key)
	return err
}

func (k *Store) openKeyring(s state.Secret) error {
	ring, err := OpenKeyring(s.Blob, k.key)
	if err != nil {
		return err
	}
	if err := k.Ring.Replace(ring.Keys[0], ring.Keys[1:]...); err != nil {
		return err
	}
	k.keyring, k.keyringFrom = ring, s.Generation
	return nil
}

// Signer returns the region's CA, if this replica holds it.
func (k *Store) Signer() (*identity.Intermediate, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.intermediate, k.intermediate != nil
}

// HoldsCA reports whether this replica holds the region's CA.
func (k *Store) HoldsCA() bool { _, ok := k.Signer(); return ok }

// Root returns the trust domain's root, if this replica holds it.
func (k *Store) Root() (*identity.Root, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.root, k.root != nil
}

// Keyring returns the gossip keyring.
func (k *Store) Keyring() Keyring {
	ring, _ := k.KeyringOf()
	return ring
}

// KeyringOf returns the gossip keyring and the generation that it was opened from:
// a change made from it must replace no other.
func (k *Store) KeyringOf() (Keyring, uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.keyring, k.keyringFrom
}

// Locked says why a secret could not be opened; nil if it was.
func (k *Store) Locked(name string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.locked[name]
}

func sealCA(ca CA, recipients []string) ([]byte, error) { return sealJSON(ca, recipients) }

// SealKeyring seals the gossip keys to the recipients, and OpenKeyring opens them.
func SealKeyring(ring Keyring, recipients []string) ([]byte, error) {
	return sealJSON(ring, recipients)
}

func sealJSON(v any, recipients []string) ([]byte, error) {
	plain, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	defer clear(plain)
	return identity.Seal(plain, recipients...)
}

func unsealCA(blob []byte, key *identity.SealKey) (ca CA, err error) {
	err = unsealJSON(blob, key, &ca)
	return ca, err
}

// OpenKeyring is the reverse of [SealKeyring].
func OpenKeyring(blob []byte, key *identity.SealKey) (ring Keyring, err error) {
	if err = unsealJSON(blob, key, &ring); err == nil && len(ring.Keys) == 0 {
		err = errors.New("the gossip keyring holds no key")
	}
	return ring, err
}

func unsealJSON(blob []byte, key *identity.SealKey, into any) error {
	plain, err := identity.Unseal(blob, key)
	if err != nil {
		return err
	}
	defer clear(plain)
	if err := json.Unmarshal(plain, into); err != nil {
		return fmt.Errorf("unsealed secret is damaged: %w", err)
	}
	return nil
}
