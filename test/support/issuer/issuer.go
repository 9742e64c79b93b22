// Package issuer signs JSON Web Tokens for tests.
package issuer

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"maps"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/federator/federator/test/support/must"
)

// Issuer has one signing key.
type Issuer struct {
	Name      string
	key       crypto.Signer
	algorithm jose.SignatureAlgorithm
}

// Claims are those of a token.
type Claims = map[string]any

// New returns an issuer with a new key for ES256.
func New(name string) *Issuer {
	return WithKey(name, must.Get(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), jose.ES256)
}

// WithKey returns an issuer with a given key.
func WithKey(name string, key crypto.Signer, algorithm jose.SignatureAlgorithm) *Issuer {
	return &Issuer{name, key, algorithm}
}

// JWKS returns its public key as a key set.
func (i *Issuer) JWKS() string {
	key := jose.JSONWebKey{Key: i.key.Public(), KeyID: "1", Algorithm: string(i.algorithm), Use: "sig"}
	return string(must.Get(json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key}})))
}

// Token returns a token that is valid for an hour, unless the claims say otherwise. A nil claim is left out.
func (i *Issuer) Token(claims Claims) string {
	all := Claims{"iss": i.Name, "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(all, claims)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	signer := must.Get(jose.NewSigner(jose.SigningKey{Algorithm: i.algorithm, Key: jose.JSONWebKey{Key: i.key, KeyID: "1"}}, nil))
	return must.Get(must.Get(signer.Sign(must.Get(json.Marshal(all)))).CompactSerialize())
}
