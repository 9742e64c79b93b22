// Package bundle encodes, parses and fetches SPIFFE trust bundles, and serves the same keys for
// OpenID Connect.
//
// A bundle does not name its trust domain. Always store it under that name, and never merge two
// bundles: a key of one domain could then impersonate any identity of the other.
package bundle

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/federator/federator/internal/pemfile"
	"github.com/federator/federator/internal/textfile"
)

const (
	// MaxDocument limits what is read, in bytes.
	MaxDocument = 1 << 20
	// UsualRefresh is how often a bundle without a hint is fetched (SPIFFE Federation, 4.1).
	UsualRefresh = 5 * time.Minute
	// MaxRefresh limits a hint.
	MaxRefresh = 24 * time.Hour

	useX509, useJWT = "x509-svid", "jwt-svid"
)

// Bundle holds the keys that verify the SVIDs of one trust domain. Sequence and Refresh are zero if
// unset.
type Bundle struct {
	Sequence uint64
	Refresh  time.Duration
	Roots    []*x509.Certificate
	JWTKeys  []JWTKey
}

// JWTKey verifies the JWT SVIDs whose header names its ID.
type JWTKey struct {
	ID     string
	Public crypto.PublicKey
}

type document[Key any] struct {
	Sequence uint64 `json:"spiffe_sequence,omitempty"`
	Refresh  int64  `json:"spiffe_refresh_hint,omitempty"`
	Keys     []Key  `json:"keys"`
}

// MarshalJSON writes SPIFFE's format. The same bundle gives the same bytes.
func (b Bundle) MarshalJSON() ([]byte, error) {
	d := document[jose.JSONWebKey]{Sequence: b.Sequence, Refresh: int64(b.Refresh / time.Second), Keys: b.jwks(useJWT, "")}
	for _, root := range b.Roots {
		d.Keys = append(d.Keys, jose.JSONWebKey{Use: useX509, Key: root.PublicKey, Certificates: []*x509.Certificate{root}})
	}
	return json.Marshal(d)
}

func (b Bundle) jwks(use, algorithm string) []jose.JSONWebKey {
	keys := []jose.JSONWebKey{} // never null
	for _, k := range b.JWTKeys {
		keys = append(keys, jose.JSONWebKey{Use: use, Algorithm: algorithm, KeyID: k.ID, Key: k.Public})
	}
	return keys
}

// JWKS has the JWT keys alone, as the Workload API hands them out.
func (b Bundle) JWKS() ([]byte, error) {
	return json.Marshal(jose.JSONWebKeySet{Keys: b.jwks(useJWT, "")})
}

// UnmarshalJSON reads SPIFFE's format. It skips keys of a use or a type that it does not know, as
// the specification demands and go-spiffe does not.
func (b *Bundle) UnmarshalJSON(text []byte) error {
	var d document[json.RawMessage]
	if err := json.Unmarshal(text, &d); err != nil {
		return fmt.Errorf("expected a SPIFFE bundle: %w", err)
	}
	if d.Keys == nil {
		return errors.New(`expected a SPIFFE bundle, found JSON without "keys"`)
	}
	*b = Bundle{Sequence: d.Sequence, Refresh: time.Duration(min(max(d.Refresh, 0), int64(MaxRefresh/time.Second))) * time.Second}
	for i, key := range d.Keys {
		if err := b.read(key); err != nil {
			return fmt.Errorf("key %d of the bundle: %w", i+1, err)
		}
	}
	return nil
}

func (b *Bundle) read(text []byte) error {
	var kind struct{ Use, Kty string }
	if err := json.Unmarshal(text, &kind); err != nil {
		return err
	}
	if kind.Use != useX509 && kind.Use != useJWT || kind.Kty != "RSA" && kind.Kty != "EC" && kind.Kty != "OKP" {
		return nil
	}
	var key jose.JSONWebKey
	if err := key.UnmarshalJSON(text); err != nil {
		return err
	}
	if kind.Use == useX509 {
		// X509-SVID, 6.2: an entry without a certificate is skipped, and all but its first.
		b.addRoots(key.Certificates[:min(1, len(key.Certificates))]...)
		return nil
	}
	if key.KeyID == "" || b.Key(key.KeyID) != nil {
		return fmt.Errorf("expected a unique kid, found %.80q", key.KeyID)
	}
	switch public := key.Public().Key; public.(type) {
	case *rsa.PublicKey, *ecdsa.PublicKey: // JWT SVIDs have no other algorithms
		b.JWTKeys = append(b.JWTKeys, JWTKey{key.KeyID, public})
	}
	return nil
}

// addRoots leaves out what is there already: Envoy refuses a bundle that has a certificate twice.
func (b *Bundle) addRoots(roots ...*x509.Certificate) {
	for _, root := range roots {
		if !slices.ContainsFunc(b.Roots, root.Equal) {
			b.Roots = append(b.Roots, root)
		}
	}
}

// Parse reads a bundle that somebody has saved, in SPIFFE's format or as certificates.
func Parse(file []byte) (b Bundle, err error) {
	if len(file) > MaxDocument {
		return b, fmt.Errorf("expected a bundle of at most %d bytes, found more", MaxDocument)
	}
	if text := bytes.TrimSpace(textfile.Decode(file)); bytes.HasPrefix(text, []byte("{")) {
		err = b.UnmarshalJSON(text)
		return b, err
	}
	roots, err := pemfile.Certificates(file)
	if err != nil {
		return b, fmt.Errorf("expected a SPIFFE bundle in JSON, or certificates: %w", err)
	}
	b.addRoots(roots...)
	return b, nil
}

// Key finds a JWT key; nil if there is none of that ID.
func (b Bundle) Key(id string) crypto.PublicKey {
	for _, k := range b.JWTKeys {
		if k.ID == id {
			return k.Public
		}
	}
	return nil
}

// NotAfter is when the last root ends; zero without roots.
func (b Bundle) NotAfter() (last time.Time) {
	for _, root := range b.Roots {
		if root.NotAfter.After(last) {
			last = root.NotAfter
		}
	}
	return last
}
