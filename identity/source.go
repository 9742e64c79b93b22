package identity

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/internal/host/files"
)

// Files of a source in its directory.
const (
	keyFile     = "key.pem"
	nextKeyFile = "next-key.pem"
	svidFile    = "svid.pem"
	maxPEM      = 64 << 10 // bytes
)

// ErrNoSVID means that the source has a key but no certificate yet.
var ErrNoSVID = errors.New("no certificate yet: this replica has not joined")

// Source holds the identity of this process: its key and its current certificate. Both can be replaced at any moment without
// disturbing connections. It is safe for concurrent use.
type Source struct {
	dir     string // empty if nothing is stored on disk
	current atomic.Pointer[svid]

	mu   sync.Mutex
	key  *ecdsa.PrivateKey
	next *ecdsa.PrivateKey // nil unless the key is being replaced
}

// svid is one certificate of the source, immutable.
type svid struct {
	id          ID
	leaf        *x509.Certificate
	withoutRoot tls.Certificate // leaf and intermediate
	full        tls.Certificate // with the root, for enrolment
	raw         [][]byte
}

// NewSource makes a source with a new key, in memory only.
func NewSource() (*Source, error) {
	key, err := NewKey()
	if err != nil {
		return nil, fmt.Errorf("make key: %w", err)
	}
	return &Source{key: key}, nil
}

// OpenSource loads the key and, if there is one, the certificate from a directory.
// If the directory holds no key, one is made and stored there (mode 0600) first.
func OpenSource(dir string) (*Source, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("open identity: %w", err)
	}
	key, err := loadOrMakeKey(filepath.Join(dir, keyFile))
	if err != nil {
		return nil, fmt.Errorf("open identity: %w", err)
	}
	s := &Source{dir: dir, key: key}
	if _, err := os.Stat(filepath.Join(dir, nextKeyFile)); err == nil {
		if _, err := s.NextKey(); err != nil {
			return nil, fmt.Errorf("open identity: %w", err)
		}
	}
	path := filepath.Join(dir, svidFile)
	raw, err := loadChain(path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err == nil {
		err = s.installInMemory(raw)
	}
	if err != nil {
		return nil, fmt.Errorf("open identity: %s: %w; remove the file: the replica then renews with its recorded key", path, err)
	}
	return s, nil
}

func loadOrMakeKey(path string) (*ecdsa.PrivateKey, error) {
	b, err := readBounded(path, maxPEM)
	if errors.Is(err, fs.ErrNotExist) {
		return makeKey(path)
	}
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(b)
	if block == nil || block.Type != "PRIVATE KEY" {
		return nil, fmt.Errorf("%s: expected a PEM private key; put back a copy of it from a backup; "+
			"only if there is none, leave and join again with a token", path)
	}
	key, err := ParseKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return key, nil
}

func makeKey(path string) (*ecdsa.PrivateKey, error) {
	key, err := NewKey()
	if err != nil {
		return nil, fmt.Errorf("make key: %w", err)
	}
	der, err := MarshalKey(key)
	if err != nil {
		return nil, err
	}
	return key, files.Replace(path, KeyPEM(der), 0o600)
}

func loadChain(path string) ([][]byte, error) {
	b, err := readBounded(path, maxPEM)
	if err != nil {
		return nil, err
	}
	var raw [][]byte
	for {
		var block *pem.Block
		if block, b = pem.Decode(b); block == nil {
			return raw, nil
		}
		raw = append(raw, block.Bytes)
	}
}

// Signer is the source's key.
func (s *Source) Signer() crypto.Signer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.key
}

// NextKey returns the key that will replace the current one. It creates and stores that key if necessary. The key becomes
// current when [Source.Replace] gets a certificate for it.
func (s *Source) NextKey() (crypto.Signer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != nil {
		return s.next, nil
	}
	get := NewKey
	if s.dir != "" {
		get = func() (*ecdsa.PrivateKey, error) { return loadOrMakeKey(filepath.Join(s.dir, nextKeyFile)) }
	}
	key, err := get()
	if err != nil {
		return nil, err
	}
	s.next = key
	return key, nil
}

// SPKI is the DER of the public key, as the catalog records it.
func (s *Source) SPKI() ([]byte, error) { return MarshalPublic(s.Signer().Public()) }

// Request makes a certificate request for the source's key.
func (s *Source) Request(id ID, dnsNames []string, ips []net.IP) ([]byte, error) {
	return NewRequest(s.Signer(), id, dnsNames, ips)
}

// Replace stores a new chain (leaf, intermediate, root in DER) for the source's
// key or its next key, and uses it for every handshake from now on. It does not verify trust.
func (s *Source) Replace(raw [][]byte) error { return s.install(raw, s.dir != "") }

func (s *Source) installInMemory(raw [][]byte) error { return s.install(raw, false) }

// install makes a chain current, and the next key too if the chain is for it. It writes the certificate before it renames the key
// file, so that [OpenSource] can complete the change after a crash between the two steps.
func (s *Source) install(raw [][]byte, store bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, err := s.newSVID(raw)
	if err == nil && store {
		err = files.Replace(filepath.Join(s.dir, svidFile), PEM(raw...), 0o644)
	}
	if err == nil && !s.key.Equal(v.withoutRoot.PrivateKey) {
		err = s.promoteNextKey()
	}
	if err == nil {
		s.current.Store(v)
	}
	return err
}

func (s *Source) promoteNextKey() error {
	if s.dir != "" {
		if err := os.Rename(filepath.Join(s.dir, nextKeyFile), filepath.Join(s.dir, keyFile)); err != nil {
			return err
		}
	}
	s.key, s.next = s.next, nil
	return nil
}

func (s *Source) newSVID(raw [][]byte) (*svid, error) {
	c, err := parseChain(raw)
	if err != nil {
		return nil, err
	}
	if c.sentRoot == nil {
		return nil, errors.New("certificate chain: expected leaf, intermediate and root")
	}
	key := s.key
	if s.next != nil && s.next.PublicKey.Equal(c.leaf.PublicKey) {
		key = s.next
	}
	if err := checkPair(c.leaf, key); err != nil {
		return nil, err
	}
	v := &svid{id: c.id, leaf: c.leaf, raw: raw}
	v.withoutRoot = tls.Certificate{Certificate: raw[:2], PrivateKey: key, Leaf: c.leaf}
	v.full = tls.Certificate{Certificate: raw, PrivateKey: key, Leaf: c.leaf}
	return v, nil
}

// ID is the identity in the current certificate; [ErrNoSVID] if there is none.
func (s *Source) ID() (ID, error) {
	v := s.current.Load()
	if v == nil {
		return ID{}, ErrNoSVID
	}
	return v.id, nil
}

// Chain returns the current chain (leaf, intermediate, root in DER), or nil.
func (s *Source) Chain() [][]byte {
	if v := s.current.Load(); v != nil {
		return v.raw
	}
	return nil
}

// Leaf returns the current certificate, or nil.
func (s *Source) Leaf() *x509.Certificate {
	if v := s.current.Load(); v != nil {
		return v.leaf
	}
	return nil
}

// NotAfter is when the current certificate expires; zero if there is none.
func (s *Source) NotAfter() time.Time {
	if leaf := s.Leaf(); leaf != nil {
		return leaf.NotAfter
	}
	return time.Time{}
}

// Valid reports whether there is a certificate that is valid now.
func (s *Source) Valid(now time.Time) bool {
	leaf := s.Leaf()
	return leaf != nil && checkTime("", leaf, now) == nil
}

func (s *Source) certificate(withRoot bool) (*tls.Certificate, error) {
	v := s.current.Load()
	switch {
	case v == nil:
		return nil, ErrNoSVID
	case withRoot:
		return &v.full, nil
	}
	return &v.withoutRoot, nil
}
