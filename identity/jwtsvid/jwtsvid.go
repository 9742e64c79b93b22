// Package jwtsvid signs JWT-SVIDs, and authenticates the workloads that request them.
//
// A workload signs its request with the key of its X.509-SVID. Every way to get a certificate
// therefore also works for tokens, and no token outlives the certificate.
package jwtsvid

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/federator/federator/identity"
)

// Lifetimes of a token. Nothing revokes one.
const UsualTTL, MinTTL, MaxTTL = 5 * time.Minute, 10 * time.Second, time.Hour

const (
	maxAudiences, maxAudience = 16, 512
	// keyBits: RS256 is the one algorithm that all clouds take.
	keyBits = 2048
)

// NewKey makes a signing key, as PKCS #8.
func NewKey() ([]byte, error) {
	key, err := rsa.GenerateKey(rand.Reader, keyBits)
	if err != nil {
		return nil, err
	}
	return identity.MarshalKey(key)
}

// Signer signs with one key.
type Signer struct {
	// Public is the key's SubjectPublicKeyInfo. Its hash is the kid.
	Public []byte
	signer jose.Signer
}

// Open takes what [NewKey] made.
func Open(der []byte) (*Signer, error) {
	parsed, _ := x509.ParsePKCS8PrivateKey(der) // its error may quote the key
	key, ok := parsed.(*rsa.PrivateKey)
	if !ok {
		return nil, errors.New("JWT key: expected RSA in PKCS #8")
	}
	public, err := identity.MarshalPublic(key.Public())
	if err != nil {
		return nil, err
	}
	named := jose.JSONWebKey{Key: key, KeyID: identity.SPKIKeyID(public).String()}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: named}, new(jose.SignerOptions).WithType("JWT"))
	return &Signer{public, signer}, err
}

// Sign makes a token. issuer may be empty.
func (s *Signer) Sign(id identity.ID, issuer string, audience []string, now, until time.Time) (string, error) {
	return jwt.Signed(s.signer).Claims(jwt.Claims{
		Subject: id.String(), Issuer: issuer, Audience: audience, ID: rand.Text(), IssuedAt: jwt.NewNumericDate(now), Expiry: jwt.NewNumericDate(until),
	}).Serialize()
}

// ValidateAudience checks the audiences of a token request.
func ValidateAudience(audience []string) error {
	if len(audience) == 0 || len(audience) > maxAudiences {
		return fmt.Errorf("expected 1 to %d audiences, found %d", maxAudiences, len(audience))
	}
	for _, one := range audience {
		if one == "" || len(one) > maxAudience || !utf8.ValidString(one) {
			return fmt.Errorf("expected an audience of 1 to %d bytes of text, found %.40q", maxAudience, one)
		}
	}
	return nil
}
