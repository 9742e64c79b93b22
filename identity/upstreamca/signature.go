package upstreamca

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
)

var oidRSAPSS = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 10}

const wantedSignature = "ask for a signature with ECDSA, RSA PKCS #1 v1.5 or RSA-PSS, and SHA-256 or stronger"

// noParent explains why none of the given certificates verifies the signature of c.
func noParent(c *x509.Certificate, given []*x509.Certificate) error {
	if err := checkSignatureAlgorithm(c); err != nil {
		return fmt.Errorf("certificate %.200q: %w", c.Subject, err)
	}
	named := slices.DeleteFunc(slices.Clone(given), func(parent *x509.Certificate) bool {
		return parent == c || !bytes.Equal(parent.RawSubject, c.RawIssuer)
	})
	for _, parent := range named {
		if parent.PublicKeyAlgorithm == x509.UnknownPublicKeyAlgorithm || parent.PublicKeyAlgorithm == x509.DSA {
			return fmt.Errorf("certificate %.200q has a type of key that Go cannot verify with, such as one restricted to RSA-PSS; ask for a CA with an ordinary RSA, ECDSA or Ed25519 key", parent.Subject)
		}
	}
	if len(named) > 0 {
		return fmt.Errorf("found no %.200q that signed %.200q: the given certificate of that name does not verify the signature; ask for the CA's current certificate", c.Issuer, c.Subject)
	}
	return fmt.Errorf("expected the parents of the certificate too, found no %.200q that signed %.200q; ask for the whole chain, with the root at its top", c.Issuer, c.Subject)
}

// checkSignatureAlgorithm refuses signatures that Go workloads cannot verify.
func checkSignatureAlgorithm(c *x509.Certificate) error {
	switch c.SignatureAlgorithm {
	case x509.MD2WithRSA, x509.MD5WithRSA, x509.SHA1WithRSA, x509.ECDSAWithSHA1, x509.DSAWithSHA1, x509.DSAWithSHA256:
		return fmt.Errorf("it is signed with %s, which Go rejects; %s", c.SignatureAlgorithm, wantedSignature)
	case x509.UnknownSignatureAlgorithm:
	default:
		return nil
	}
	var outer struct {
		Signed    asn1.RawValue
		Algorithm pkix.AlgorithmIdentifier
	}
	_, _ = asn1.Unmarshal(c.Raw, &outer) // x509 has parsed it
	if !outer.Algorithm.Algorithm.Equal(oidRSAPSS) {
		return fmt.Errorf("it is signed with the algorithm %s, which Go does not support; %s", outer.Algorithm.Algorithm, wantedSignature)
	}
	return errors.New("it is signed with RSA-PSS parameters that Go does not support; ask for a salt length equal to the hash length " +
		"(OpenSSL: -sigopt rsa_pss_saltlen:digest), and for SHA-256, SHA-384 or SHA-512 as both hash and MGF1 hash")
}
