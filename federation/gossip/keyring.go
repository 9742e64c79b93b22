package gossip

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
)

// maxKeys limits the ring, because every key is tried on a packet that the primary key cannot
// decrypt.
const maxKeys = 8

const sealVersion = 1

// sealOverhead is what sealing adds to a message: version, nonce and tag.
const sealOverhead = 1 + 12 + 16

var (
	errUndecodable   = errors.New("undecodable")
	errNoMatchingKey = errors.New("no installed gossip key decrypts the packet")
)

// Keyring holds the keys that gossip is sealed with (AES-GCM). The primary key encrypts, and every installed key can decrypt. To
// rotate: install the new key on every replica, use it on every replica, then remove the old one. All methods are safe for
// concurrent use, and take effect with the next packet.
//
// A random nonce of 96 bits bounds a key to about 2^32 packets: a federation of 30 replicas should rotate at least every two
// weeks.
type Keyring struct {
	keys atomic.Pointer[[]ringKey] // primary first
}

type ringKey struct {
	id   string
	aead cipher.AEAD
}

// NewKeyring returns a ring of the given keys, each of 16, 24 or 32 bytes.
func NewKeyring(primary []byte, others ...[]byte) (*Keyring, error) {
	k := new(Keyring)
	if err := k.Replace(primary, others...); err != nil {
		return nil, err
	}
	return k, nil
}

// KeyID names a key without giving it away: 16 hex digits of its SHA-256.
func KeyID(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:8])
}

// Replace installs exactly the given keys at once.
func (k *Keyring) Replace(primary []byte, others ...[]byte) error {
	keys := make([]ringKey, 0, 1+len(others))
	for _, secret := range append([][]byte{primary}, others...) {
		key, err := newRingKey(secret)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(keys, key.same) {
			keys = append(keys, key)
		}
	}
	if len(keys) > maxKeys {
		return fmt.Errorf("gossip keyring: expected at most %d keys, found %d; remove old keys first", maxKeys, len(keys))
	}
	k.keys.Store(&keys)
	return nil
}

// List returns the ids of the installed keys, the primary first.
func (k *Keyring) List() []string {
	var ids []string
	for _, key := range *k.keys.Load() {
		ids = append(ids, key.id)
	}
	return ids
}

// seal appends the sealed form of plain to dst.
func (k *Keyring) seal(dst, plain, additional []byte) []byte {
	key := (*k.keys.Load())[0]
	dst = append(dst, sealVersion)
	start := len(dst)
	dst = append(dst, make([]byte, key.aead.NonceSize())...)
	nonce := dst[start:]
	rand.Read(nonce) // never fails: crypto/rand crashes the program instead
	return key.aead.Seal(dst, nonce, plain, additional)
}

func (k *Keyring) open(sealed, additional []byte) ([]byte, error) {
	if len(sealed) < sealOverhead || sealed[0] != sealVersion {
		return nil, errUndecodable
	}
	nonce, text := sealed[1:13], sealed[13:] // the 12-byte nonce follows the version byte
	for _, key := range *k.keys.Load() {
		if plain, err := key.aead.Open(nil, nonce, text, additional); err == nil {
			return plain, nil
		}
	}
	return nil, errNoMatchingKey
}

func newRingKey(secret []byte) (ringKey, error) {
	block, err := aes.NewCipher(secret)
	if err != nil {
		return ringKey{}, fmt.Errorf("gossip key: expected 16, 24 or 32 bytes, found %d", len(secret))
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return ringKey{}, fmt.Errorf("gossip key: %w", err)
	}
	return ringKey{id: KeyID(secret), aead: aead}, nil
}

func (r ringKey) same(o ringKey) bool { return r.id == o.id }
