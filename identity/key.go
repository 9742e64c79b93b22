package identity

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/federator/federator/internal/lists"
)

// KeyID is the SHA-256 of a public key's SubjectPublicKeyInfo. Pins, lists and
// revocations name keys by it. Its text form is 64 hex digits.
type KeyID [sha256.Size]byte

// CertKeyID is the KeyID of a certificate's key.
func CertKeyID(c *x509.Certificate) KeyID { return sha256.Sum256(c.RawSubjectPublicKeyInfo) }

// SPKIKeyID is the KeyID of a DER SubjectPublicKeyInfo, as recorded for replicas.
func SPKIKeyID(spki []byte) KeyID { return sha256.Sum256(spki) }

// KeyIDs returns the [CertKeyID] of each certificate.
func KeyIDs(certificates []*x509.Certificate) []KeyID {
	return lists.Map(certificates, CertKeyID)
}

// PublicKeyID is the KeyID of a public key; zero if X.509 has no encoding for it.
func PublicKeyID(pub crypto.PublicKey) KeyID {
	spki, err := MarshalPublic(pub)
	if err != nil {
		return KeyID{}
	}
	return SPKIKeyID(spki)
}

// ParseKeyID parses 64 hex digits.
func ParseKeyID(s string) (KeyID, error) {
	var id KeyID
	if len(s) != hex.EncodedLen(len(id)) {
		return id, fmt.Errorf("key id %.80q: expected %d hex digits", s, hex.EncodedLen(len(id)))
	}
	if _, err := hex.Decode(id[:], []byte(s)); err != nil {
		return KeyID{}, fmt.Errorf("key id %q: %w", s, err)
	}
	return id, nil
}

func (id KeyID) String() string { return hex.EncodeToString(id[:]) }

// Short returns the first 12 hex digits, for display.
func (id KeyID) Short() string { return hex.EncodeToString(id[:6]) }

// IsZero reports whether the id names no key.
func (id KeyID) IsZero() bool { return id == KeyID{} }

// MarshalText writes the text form.
func (id KeyID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText reads the text form.
func (id *KeyID) UnmarshalText(b []byte) error {
	got, err := ParseKeyID(string(b))
	*id = got
	return err
}

// NewKey makes a P-256 key: for a replica, an intermediate or a root.
func NewKey() (*ecdsa.PrivateKey, error) {
	return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
}

// MarshalKey encodes a private key (PKCS #8) for sealing; never store the result in plaintext.
func MarshalKey(key crypto.Signer) ([]byte, error) {
	b, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode private key: %w", err)
	}
	return b, nil
}

// KeyPEM encodes the result of [MarshalKey] in PEM format.
func KeyPEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

// ParseKey decodes the result of [MarshalKey]. It accepts only P-256 keys.
func ParseKey(b []byte) (*ecdsa.PrivateKey, error) {
	key, err := x509.ParsePKCS8PrivateKey(b)
	if err != nil {
		// The cause may quote key material, so it is not wrapped.
		return nil, errors.New("decode private key: not a PKCS #8 key")
	}
	ec, ok := key.(*ecdsa.PrivateKey)
	if !ok || ec.Curve != elliptic.P256() {
		return nil, errors.New("decode private key: expected ECDSA P-256")
	}
	return ec, nil
}

// MarshalPublic encodes a public key as DER SubjectPublicKeyInfo.
func MarshalPublic(pub crypto.PublicKey) ([]byte, error) {
	b, err := x509.MarshalPKIXPublicKey(pub)
	if err != nil {
		return nil, fmt.Errorf("encode public key: %w", err)
	}
	return b, nil
}

func checkP256(pub crypto.PublicKey) error {
	if ec, ok := pub.(*ecdsa.PublicKey); !ok || ec.Curve != elliptic.P256() {
		return fmt.Errorf("public key: expected ECDSA P-256, found %T", pub)
	}
	return nil
}

// checkPair returns an error unless the private key belongs to the certificate.
func checkPair(c *x509.Certificate, key crypto.Signer) error {
	spki, err := MarshalPublic(key.Public())
	if err != nil {
		return err
	}
	if subtle.ConstantTimeCompare(spki, c.RawSubjectPublicKeyInfo) != 1 {
		return fmt.Errorf("private key does not belong to certificate %q", c.Subject.CommonName)
	}
	return nil
}
