package identity

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/url"
	"time"
)

// MaxUpstream limits the certificates of an [Upstream].
const MaxUpstream = 5

// Upstream is a second certificate for a root's key, issued by an upstream CA. Within the
// federation the root stays self-signed. Workloads send this certificate for verifiers that trust
// only the upstream CA.
type Upstream struct {
	Root KeyID `json:"root"`
	// Chain is that certificate and its parents in DER, without the self-signed one at the top.
	Chain [][]byte `json:"chain"`
	// NotAfter is the earliest expiry in the chain, including the top certificate.
	NotAfter time.Time `json:"notAfter"`
}

// Upstream returns the certificates that a workload sends after its intermediate, given its leaf,
// intermediate and root in DER. It returns none if they expire before the leaf, because some
// verifiers reject a chain with an expired certificate even if they do not need it.
func (v *Verifier) Upstream(chain [][]byte) [][]byte {
	upstreams := v.Lineage().Upstreams
	if len(upstreams) == 0 || len(chain) != 3 {
		return nil
	}
	certs, err := ParseCertificates(chain)
	if err != nil {
		return nil
	}
	leaf, root := certs[0], certs[2]
	for _, u := range upstreams {
		if u.Root == CertKeyID(root) && !u.NotAfter.Before(leaf.NotAfter) {
			return u.Chain
		}
	}
	return nil
}

// NewRootRequest asks another CA to certify a key as a root of the trust domain.
func NewRootRequest(trustDomain string, key crypto.Signer) ([]byte, error) {
	// crypto/x509 has no fields for key usage and basic constraints in a request, so they are taken from a certificate.
	model, err := sign(rootTemplate(trustDomain, key.Public(), time.Now(), time.Minute), nil, key.Public(), key) // self-signed
	if err != nil {
		return nil, err
	}
	request := &x509.CertificateRequest{RawSubject: model.RawSubject, URIs: []*url.URL{AuthorityID(trustDomain).URL()}}
	for _, e := range model.Extensions {
		if e.Id.Equal(oidKeyUsage) || e.Id.Equal(oidBasicConstraints) {
			request.ExtraExtensions = append(request.ExtraExtensions, e)
		}
	}
	return x509.CreateCertificateRequest(rand.Reader, request, key)
}

// NewRootLike creates a root for a key that another CA has certified. It copies the subject and the key identifier from that
// certificate, so that the root's intermediates verify against either certificate.
func NewRootLike(trustDomain string, upstreamCert *x509.Certificate, key crypto.Signer, ttl time.Duration, now time.Time) (*Root, error) {
	if err := checkPair(upstreamCert, key); err != nil {
		return nil, fmt.Errorf("root: %w", err)
	}
	template := rootTemplate(trustDomain, key.Public(), now, ttl)
	template.RawSubject, template.SubjectKeyId = upstreamCert.RawSubject, upstreamCert.SubjectKeyId
	cert, err := sign(template, nil, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &Root{Certificate: cert, trustDomain: trustDomain, key: key}, nil
}

func rootTemplate(trustDomain string, key crypto.PublicKey, now time.Time, ttl time.Duration) *x509.Certificate {
	const pathLen = 1 // a region's CA is the only intermediate
	return authorityTemplate(trustDomain, pkix.Name{CommonName: commonName("federator root "+trustDomain, key)}, pathLen, now, ttl)
}
