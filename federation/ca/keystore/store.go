// Package keystore holds the region's CAs and gossip keys. They are sealed (encrypted to the replicas that
// need them) in Raft and on disk, and exist in plaintext only in memory.
package keystore

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/identity/jwtsvid"
	"github.com/federator/federator/internal/host/files"
)

// The sealed secrets of a region, by name.
const (
	// SecretIntermediate is the region's CA, sealed to its voters.
	SecretIntermediate = "ca/intermediate"
	// SecretRoot is the trust domain's CA, sealed to the authority region's voters and to the recovery key.
	SecretRoot = "ca/root"
	// SecretKeyring holds the gossip keys, sealed to every replica of the region.
	SecretKeyring = "gossip/keyring"
	// SecretUpdateKeys holds the TSIG keys of ACME clients, sealed to every replica of the region. It has no copy on disk.
	SecretUpdateKeys = "acme/keys"
	// SecretSpare is the prefix of the names of spare roots, which end in a key ID. They are sealed only to the recovery key.
	SecretSpare = "ca/spare/"
	// SecretLineage is the authority region's signed lineage. It is public. It is stored as a secret so that
	// one command changes it together with the root, and so that older releases keep it without parsing it.
	SecretLineage = "ca/lineage"
)

// CA is the plaintext of a sealed certificate authority.
type CA struct {
	Certificate []byte `json:"certificate"`
	// Root is the DER of the root that signed it; empty in the root's own secret.
	Root []byte `json:"root,omitempty"`
	Key  []byte `json:"key"`
	// Recovery is the recipient of the recovery key; in the root's secret only.
	Recovery string `json:"recovery,omitempty"`
	// Next is the key that will replace this one, and Round is the rotation that it was created for.
	Next  []byte `json:"next,omitempty"`
	Round uint64 `json:"round,omitempty"`
	// Requested is the key that an upstream CA is asked to certify. Only the root's secret has it.
	Requested []byte `json:"requested,omitempty"`
	// JWT are the keys that sign a region's JWT SVIDs, and JWTRound is the rotation for which the last one was created.
	JWT      [][]byte `json:"jwt,omitempty"`
	JWTRound uint64   `json:"jwtRound,omitempty"`
	// Holders are the recipients that could ever open a CA of the region; nil if that is not known.
	Holders []string `json:"holders,omitempty"`
	// Generation is the secret's generation. It keeps former keys from replacing the copy on disk while Raft replays its log.
	Generation uint64 `json:"generation,omitempty"`
}

// Keyring is the plaintext of the sealed gossip keyring.
type Keyring struct {
	// Version rises with every change. The highest version wins.
	Version uint64 `json:"version"`
	// Keys has the primary first.
	Keys [][]byte `json:"keys"`
	// Stage is what a rotation waits for; see KeepKeyring in package rotator.
	Stage Stage `json:"stage,omitempty"`
	// Without names regions that an operator said not to wait for.
	Without []string `json:"without,omitempty"`
}

// Store holds the secrets that this replica has unsealed, in memory only. It keeps sealed copies on disk, so
// that a voter whose certificate expired while it was stopped can sign a new one before it listens.
type Store struct {
	key   *identity.SealKey
	files map[string]string // by secret
	Ring  *gossip.Keyring

	// saving is a lock, which is held while files are written. mu is not held then, so that a disk that hangs
	// blocks neither the use of the secrets nor the checks that report the disk.
	saving chan struct{}

	mu           sync.Mutex
	generations  map[string]uint64 // the latest generations that were unsealed, or that are not sealed to this replica
	unsaved      map[string][]byte // sealed secrets that differ from their copies on disk; nil if the copy must be deleted
	locked       map[string]error  // why each secret could not be unsealed, or nil
	cas          map[string]CA     // the plaintext of the CA secrets, by name
	intermediate *identity.Intermediate
	root         *identity.Root
	jwt          []*jwtsvid.Signer // the JWT keys of the intermediate's secret, in the same order
	keyring      Keyring
	keyringFrom  uint64  // the generation that the keyring was opened from
	savedKeyring Keyring // the keyring that was on disk at startup
	updateKeys   []byte
}

// New returns a store that opens secrets with the key, keeps them sealed in the files, and gives the gossip keys to the ring.
func New(key *identity.SealKey, files map[string]string, ring *gossip.Keyring) *Store {
	return &Store{
		key: key, files: files, Ring: ring, saving: make(chan struct{}, 1),
		generations: map[string]uint64{}, unsaved: map[string][]byte{}, locked: map[string]error{}, cas: map[string]CA{},
	}
}

// OpenFiles unseals the copies on disk.
func (k *Store) OpenFiles() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	var errs []error
	for name, file := range k.files {
		blob, err := os.ReadFile(file)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			continue
		case err == nil && name == SecretKeyring:
			k.savedKeyring, err = OpenKeyring(blob, k.key)
		case err == nil:
			err = k.openCA(name, blob)
			k.generations[name] = k.cas[name].Generation
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Refresh unseals the region's new secrets, and retries those that failed. A secret that is not sealed to
// this replica is not an error, because standbys do not hold the CAs.
func (k *Store) Refresh(secrets []state.Secret) error {
	changed, err := k.openNew(secrets)
	if changed {
		_ = k.Save() // the secrets are usable even if the disk is full, and the next Save retries
	}
	return err
}

func (k *Store) openNew(secrets []state.Secret) (changed bool, _ error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var errs []error
	for _, s := range secrets {
		_, hasFile := k.files[s.Name]
		managed := hasFile || s.Name == SecretUpdateKeys
		if !managed || s.Generation <= k.generations[s.Name] {
			continue // not a secret of this store, or not newer than the unsealed generation
		}
		err := k.open(s)
		k.locked[s.Name] = err
		if err != nil && !errors.Is(err, identity.ErrNotRecipient) {
			errs = append(errs, fmt.Errorf("secret %s: %w", s.Name, err))
			continue
		}
		k.generations[s.Name] = s.Generation
		changed = true
	}
	return changed, errors.Join(errs...)
}

func (k *Store) open(s state.Secret) (err error) {
	switch {
	case s.Name == SecretKeyring:
		return k.openKeyring(s)
	case s.Name == SecretUpdateKeys:
		k.updateKeys, err = identity.Unseal(s.Blob, k.key)
		return err
	case !slices.Contains(s.Recipients, k.key.Recipient()): // the CA is not sealed to this replica, for example because it is a standby
		k.drop(s.Name)
		return identity.ErrNotRecipient
	}
	err = k.openCA(s.Name, s.Blob)
	if err == nil {
		k.unsaved[s.Name] = s.Blob
	}
	return err
}

// Save writes the sealed copies that differ from those on disk, for example because the disk was full.
func (k *Store) Save() error {
	k.saving <- struct{}{}
	defer func() { <-k.saving }()
	k.mu.Lock()
	unsaved := maps.Clone(k.unsaved)
	k.mu.Unlock()
	var errs []error
	for name, blob := range unsaved {
		err := saveCopy(k.files[name], blob)
		errs = append(errs, err)
		k.mu.Lock()
		if err == nil && bytes.Equal(k.unsaved[name], blob) {
			delete(k.unsaved, name)
		}
		k.mu.Unlock()
	}
	return errors.Join(errs...)
}

// saveCopy writes a file, or deletes it if the blob is nil.
func saveCopy(file string, blob []byte) error {
	if blob != nil {
		return files.Replace(file, blob, 0o600)
	}
	if err := os.Remove(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (k *Store) openKeyring(s state.Secret) error {
	ring, err := OpenKeyring(s.Blob, k.key)
	if err != nil {
		return err
	}
	if ring.Version < k.savedKeyring.Version { // keep the newer keyring from disk while Raft replays old entries or a backup
		ring = k.savedKeyring
	} else {
		k.unsaved[s.Name] = s.Blob
	}
	if err := k.Ring.Replace(ring.Keys[0], ring.Keys[1:]...); err != nil {
		return err
	}
	k.keyring, k.keyringFrom = ring, s.Generation
	return nil
}

// Keyring returns the gossip keyring.
func (k *Store) Keyring() Keyring {
	ring, _ := k.KeyringOf()
	return ring
}

// KeyringOf returns the gossip keyring and its generation. A change based on it must replace exactly that generation.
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

// SealCA seals a certificate authority.
func SealCA(ca CA, recipients []string) ([]byte, error) { return sealJSON(ca, recipients) }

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

// OpenCA is the reverse of [SealCA].
func OpenCA(blob []byte, key *identity.SealKey) (ca CA, err error) {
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

// Stage is a stage in a rotation of the gossip key: publish the new key, use it, drop the old key. Each stage
// waits until every region has reached it.
type Stage string

const (
	Settled    Stage = ""
	Installing Stage = "installing" // the new key is installed, but no replica encrypts with it yet
	using      Stage = "using"      // the new key encrypts, and the old one still decrypts
)

// Next is the keyring of the following stage.
func (k Keyring) Next() Keyring {
	switch k.Stage {
	case Installing:
		last := len(k.Keys) - 1
		return Keyring{Version: k.Version + 1, Stage: using, Without: k.Without,
			Keys: append([][]byte{k.Keys[last]}, k.Keys[:last]...)}
	case using:
		return Keyring{Version: k.Version + 1, Keys: k.Keys[:1]}
	}
	return k
}
