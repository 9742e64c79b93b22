package compile

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/ingress"
)

// This file accepts only the certificates that Envoy can load, and encodes them again, so that nothing else in a
// Secret or a ConfigMap reaches it.

const minRSABits = 2048

// secret is a Secret with its key pair.
type secret struct {
	data map[string][]byte
	// pair is nil if problem is set.
	pair    *ingress.KeyPair
	expires time.Time
	problem string
}

// parseSecret returns nil for nil.
func parseSecret(s *Secret) *secret {
	if s == nil {
		return nil
	}
	pair, expires, err := parseKeyPair(s.Data["tls.crt"], s.Data["tls.key"])
	if err != nil {
		return &secret{data: s.Data, problem: err.Error()}
	}
	return &secret{data: s.Data, pair: pair, expires: expires}
}

// whyNoKeyPair returns "" if there is one. The receiver may be nil.
func (s *secret) whyNoKeyPair() string {
	if s == nil {
		return "it does not exist"
	}
	return s.problem
}

// parseKeyPair returns errors that quote nothing of its input, because they appear in statuses.
func parseKeyPair(chain, key []byte) (_ *ingress.KeyPair, expires time.Time, _ error) {
	switch {
	case len(chain) == 0 || len(key) == 0:
		return nil, expires, errors.New("it lacks the key tls.crt or tls.key")
	case len(chain)+len(key) > maxKeyPairBytes:
		return nil, expires, fmt.Errorf("tls.crt and tls.key have more than %d bytes", maxKeyPairBytes)
	}
	parsed, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, expires, errors.New("tls.crt and tls.key are not a certificate and its unencrypted private key in PEM")
	}
	if err := checkLeaf(parsed.Leaf); err != nil {
		return nil, expires, err
	}
	pair := &ingress.KeyPair{}
	for i, der := range parsed.Certificate {
		if _, err := x509.ParseCertificate(der); err != nil {
			return nil, expires, fmt.Errorf("certificate %d of tls.crt cannot be parsed", i+1)
		}
		pair.Chain = append(pair.Chain, encodeCertificate(der)...)
	}
	der, err := x509.MarshalPKCS8PrivateKey(parsed.PrivateKey)
	if err != nil {
		return nil, expires, errors.New("tls.key is not a valid private key")
	}
	pair.Key = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	return pair, parsed.Leaf.NotAfter, nil
}

func checkLeaf(leaf *x509.Certificate) error {
	supported := false
	switch key := leaf.PublicKey.(type) {
	case *rsa.PublicKey:
		supported = key.N.BitLen() >= minRSABits
	case *ecdsa.PublicKey:
		supported = slices.Contains([]elliptic.Curve{elliptic.P256(), elliptic.P384(), elliptic.P521()}, key.Curve)
	}
	if !supported {
		return fmt.Errorf("its key must be RSA with at least %d bits, or ECDSA with P-256, P-384 or P-521", minRSABits)
	}
	if leaf.Subject.CommonName == "" && len(leaf.DNSNames)+len(leaf.URIs)+len(leaf.IPAddresses) == 0 {
		return errors.New("its certificate has neither a common name nor a subject alternative name")
	}
	tlsFeature := asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 24}
	for _, extension := range leaf.Extensions {
		if extension.Id.Equal(tlsFeature) {
			return errors.New("its certificate requires OCSP stapling, which is not supported")
		}
	}
	return nil
}

// parseAuthorities returns the certificates of a bundle that can be parsed.
func parseAuthorities(bundle string) (string, error) {
	if len(bundle) > maxAuthorityBytes {
		return "", fmt.Errorf("its key ca.crt has more than %d bytes", maxAuthorityBytes)
	}
	var valid []byte
	for block, rest := pem.Decode([]byte(bundle)); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			valid = append(valid, encodeCertificate(block.Bytes)...)
		}
	}
	if len(valid) == 0 {
		return "", errors.New("it has no certificate in PEM under the key ca.crt")
	}
	return string(valid), nil
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
