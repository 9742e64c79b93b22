package identity

import (
	"crypto"
	"crypto/x509"
	"fmt"
	"time"
)

// Root is the anchor of the trust domain. Its key signs intermediates and lists, and is unsealed only for that purpose.
type Root struct {
	// Certificate is self-signed and public.
	Certificate *x509.Certificate
	trustDomain string
	key         crypto.Signer
}

// NewRoot makes a root that lives for [RootTTL].
func NewRoot(trustDomain string, now time.Time) (*Root, error) {
	return NewRootFor(trustDomain, RootTTL, now)
}

// NewRootFor makes a root with a lifetime.
func NewRootFor(trustDomain string, ttl time.Duration, now time.Time) (*Root, error) {
	if err := ValidateTrustDomain(trustDomain); err != nil {
		return nil, err
	}
	key, err := NewKey()
	if err != nil {
		return nil, fmt.Errorf("make root key: %w", err)
	}
	cert, err := sign(rootTemplate(trustDomain, key.Public(), now, ttl), nil, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &Root{Certificate: cert, trustDomain: trustDomain, key: key}, nil
}

// OpenRoot joins a root certificate with its unsealed key, which must match.
func OpenRoot(certDER, key []byte) (*Root, error) {
	cert, err := parseRoot(certDER)
	if err != nil {
		return nil, err
	}
	td, err := authorityOf(cert)
	if err != nil {
		return nil, err
	}
	signer, err := ParseKey(key)
	if err != nil {
		return nil, fmt.Errorf("root key: %w", err)
	}
	if err := checkPair(cert, signer); err != nil {
		return nil, fmt.Errorf("root: %w", err)
	}
	return &Root{Certificate: cert, trustDomain: td, key: signer}, nil
}

// TrustDomain is the name of the domain that the root anchors.
func (r *Root) TrustDomain() string { return r.trustDomain }

// KeyID returns the ID of the root's key, which join tokens pin.
func (r *Root) KeyID() KeyID { return CertKeyID(r.Certificate) }

// MarshalKey encodes the private key, to be given to [Seal] and nothing else.
func (r *Root) MarshalKey() ([]byte, error) { return MarshalKey(r.key) }

// SignIntermediate certifies the key of a region's intermediate for one epoch.
// The caller must have checked that the region holds the key ([ParseRequest]).
func (r *Root) SignIntermediate(region string, epoch uint64, pub crypto.PublicKey, ttl time.Duration,
	now time.Time) (*x509.Certificate, error) {
	if !isLabel(region) {
		return nil, fmt.Errorf("region %q: expected a DNS label", region)
	}
	if err := checkP256(pub); err != nil {
		return nil, err
	}
	const maxPathLen = 0 // an intermediate may not certify further CAs
	return r.certify(authorityTemplate(r.trustDomain, regionSubject(region, epoch, pub), maxPathLen, now, ttl), pub, now)
}

// Recertify issues a new certificate for an existing intermediate, which another root may have signed. The intermediate's
// leaves are valid under both certificates.
func (r *Root) Recertify(intermediate *x509.Certificate, ttl time.Duration, now time.Time) (*x509.Certificate, error) {
	return r.certify(r.sameAuthority(intermediate, ttl, now), intermediate.PublicKey, now)
}

func (r *Root) certify(template *x509.Certificate, pub crypto.PublicKey, now time.Time) (*x509.Certificate, error) {
	if err := checkTime("root certificate", r.Certificate, now); err != nil {
		return nil, err
	}
	template.NotAfter = earlier(template.NotAfter, r.Certificate.NotAfter)
	return sign(template, r.Certificate, pub, r.key)
}

// Prolong returns the same root with a certificate that lives for ttl from now on.
func (r *Root) Prolong(ttl time.Duration, now time.Time) (*Root, error) {
	cert, err := sign(r.sameAuthority(r.Certificate, ttl, now), nil, r.key.Public(), r.key)
	if err != nil {
		return nil, err
	}
	return &Root{Certificate: cert, trustDomain: r.trustDomain, key: r.key}, nil
}

// sameAuthority returns a template for a new certificate of an existing CA. Go finds an issuer by its subject and OpenSSL by its
// key identifier, so both are kept. NotBefore never moves forward, or peers would reject it if this clock is far ahead.
func (r *Root) sameAuthority(old *x509.Certificate, ttl time.Duration, now time.Time) *x509.Certificate {
	template := authorityTemplate(r.trustDomain, old.Subject, old.MaxPathLen, now, ttl)
	template.RawSubject, template.SubjectKeyId = old.RawSubject, old.SubjectKeyId
	template.NotBefore = earlier(old.NotBefore, template.NotBefore)
	return template
}

// Test checks that the root can sign: it creates a temporary CA and calls [Intermediate.Test].
func (r *Root) Test(now time.Time) error {
	ca, err := r.TestCA(now)
	if err != nil {
		return err
	}
	return ca.Test(now)
}

// TestCA makes a CA that lives for a minute, and is in no trust list.
func (r *Root) TestCA(now time.Time) (*Intermediate, error) {
	key, err := NewKey()
	if err != nil {
		return nil, err
	}
	cert, err := r.SignIntermediate("test", 1, key.Public(), time.Minute, now)
	if err != nil {
		return nil, err
	}
	return &Intermediate{Region: "test", Certificate: cert, Root: r.Certificate, trustDomain: r.trustDomain, key: key}, nil
}

// parseRoot parses a certificate and checks that it is a self-signed authority.
func parseRoot(der []byte) (*x509.Certificate, error) {
	cert, err := ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("root: %w", err)
	}
	if _, err := authorityOf(cert); err != nil {
		return nil, fmt.Errorf("root: %w", err)
	}
	if err := cert.CheckSignatureFrom(cert); err != nil {
		return nil, fmt.Errorf("root %q is not self-signed: %w", cert.Subject, err)
	}
	return cert, nil
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
