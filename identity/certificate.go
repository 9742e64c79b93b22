package identity

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"time"

	"github.com/federator/federator/internal/lists"
)

// Default lifetimes. A leaf can be requested with a lifetime as short as seconds, and never
// outlives its signer.
const (
	// RootTTL and IntermediateTTL are for CAs that no rotation replaces: the spare root, which is kept for a takeover,
	// and the CA of a region whose version of federator has no rotation.
	RootTTL         = 10 * 365 * 24 * time.Hour
	IntermediateTTL = 365 * 24 * time.Hour

	ReplicaTTL  = 24 * time.Hour
	OperatorTTL = 8 * time.Hour

	// Backdate is how long before its issuance a certificate becomes valid, to tolerate clock skew.
	Backdate = 5 * time.Minute
)

// maxCertificate limits one certificate in bytes.
const maxCertificate = 16 << 10

// authorityTemplate describes a signing certificate. Its subject carries the
// region and epoch of an intermediate, because its SPIFFE ID has no path.
func authorityTemplate(td string, subject pkix.Name, pathLen int, now time.Time, ttl time.Duration) *x509.Certificate {
	return &x509.Certificate{
		Subject:               subject,
		URIs:                  []*url.URL{AuthorityID(td).URL()},
		NotBefore:             now.Add(-Backdate),
		NotAfter:              now.Add(ttl),
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLen:            pathLen,
		MaxPathLenZero:        pathLen == 0,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
}

func leafTemplate(id ID, dnsNames []string, ips []net.IP, now time.Time, ttl time.Duration) *x509.Certificate {
	return &x509.Certificate{
		Subject:               pkix.Name{CommonName: leafName(id)},
		URIs:                  []*url.URL{id.URL()},
		DNSNames:              dnsNames,
		IPAddresses:           ips,
		NotBefore:             now.Add(-Backdate),
		NotAfter:              now.Add(ttl),
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
}

// sign creates a certificate, which is self-signed if parent is nil. The serial number is random (RFC 5280 4.1.2.2), chosen
// by crypto/x509.
func sign(template, parent *x509.Certificate, pub crypto.PublicKey, signer crypto.Signer) (*x509.Certificate, error) {
	parent = cmp.Or(parent, template)
	der, err := x509.CreateCertificate(rand.Reader, template, parent, pub, signer)
	if err != nil {
		return nil, fmt.Errorf("sign certificate %q: %w", template.Subject.CommonName, err)
	}
	return ParseCertificate(der)
}

// ParseCertificate parses one DER certificate of bounded size.
func ParseCertificate(der []byte) (*x509.Certificate, error) {
	if len(der) > maxCertificate {
		return nil, fmt.Errorf("certificate of %d bytes: expected at most %d", len(der), maxCertificate)
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("parse certificate: %w", err)
	}
	return c, nil
}

// ParseCertificates calls [ParseCertificate] for each certificate.
func ParseCertificates(ders [][]byte) ([]*x509.Certificate, error) {
	out := make([]*x509.Certificate, 0, len(ders))
	for _, der := range ders {
		c, err := ParseCertificate(der)
		if err != nil {
			return nil, err
		}
		out = append(out, c)
	}
	return out, nil
}

// DER is the reverse of [ParseCertificates].
func DER(certificates []*x509.Certificate) [][]byte {
	return lists.Map(certificates, func(c *x509.Certificate) []byte { return c.Raw })
}

// PEM encodes DER certificates in PEM format.
func PEM(certificates ...[]byte) []byte {
	var text []byte
	for _, der := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return text
}

// commonName appends the key ID to a CA's name, because some TLS libraries try only the first CA with a given
// subject. The result has at most 64 characters (RFC 5280).
func commonName(name string, key crypto.PublicKey) string {
	suffix := " " + PublicKeyID(key).Short()
	return name[:min(len(name), 64-len(suffix))] + suffix
}

func regionSubject(region string, epoch uint64, key crypto.PublicKey) pkix.Name {
	e := strconv.FormatUint(epoch, 10)
	return pkix.Name{
		CommonName:         commonName(fmt.Sprintf("federator %s epoch %s", region, e), key),
		OrganizationalUnit: []string{region},
		SerialNumber:       e,
	}
}

// RegionOf reads the region and epoch from the subject of an intermediate.
func RegionOf(c *x509.Certificate) (string, uint64, error) {
	ou := c.Subject.OrganizationalUnit
	epoch, err := strconv.ParseUint(c.Subject.SerialNumber, 10, 64)
	if len(ou) != 1 || !isLabel(ou[0]) || err != nil {
		return "", 0, fmt.Errorf("intermediate %q names no region and epoch in its subject", c.Subject)
	}
	return ou[0], epoch, nil
}

// authorityOf checks a signing certificate and returns its trust domain.
func authorityOf(c *x509.Certificate) (string, error) {
	if !c.IsCA || !c.BasicConstraintsValid || c.KeyUsage&x509.KeyUsageCertSign == 0 {
		return "", fmt.Errorf("certificate %q may not sign: expected CA=true and keyCertSign", c.Subject)
	}
	if len(c.URIs) != 1 {
		return "", fmt.Errorf("signing certificate %q: expected one URI SAN, found %d", c.Subject, len(c.URIs))
	}
	id, err := ParseID(c.URIs[0])
	if err != nil {
		return "", fmt.Errorf("signing certificate %q: %w", c.Subject, err)
	}
	if id.Kind != Authority {
		return "", fmt.Errorf("signing certificate %q: SPIFFE ID %s must have no path", c.Subject, id)
	}
	return id.TrustDomain, checkP256(c.PublicKey)
}
