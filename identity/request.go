package identity

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
)

// Limits of a certificate request.
const (
	maxRequest  = 8 << 10 // bytes
	maxSubjects = 16      // applies separately to DNS names and to IP addresses
)

// Request is a parsed certificate request with a valid signature. The issuer decides which of the
// requested names it grants.
type Request struct {
	// ID is the zero value if the request names none.
	ID        ID
	PublicKey crypto.PublicKey
	// SPKI is the DER of PublicKey, as catalog records hold it.
	SPKI     []byte
	DNSNames []string
	IPs      []net.IP
}

// KeyID identifies the key that the request is for.
func (r *Request) KeyID() KeyID { return SPKIKeyID(r.SPKI) }

// NewRequest makes a PKCS #10 request, signed with the key. An intermediate passes the zero ID, because its request names no
// identity.
func NewRequest(key crypto.Signer, id ID, dnsNames []string, ips []net.IP) ([]byte, error) {
	if err := checkNames(dnsNames, ips); err != nil {
		return nil, err
	}
	template := &x509.CertificateRequest{DNSNames: dnsNames, IPAddresses: ips}
	if id != (ID{}) {
		if err := id.Validate(); err != nil {
			return nil, err
		}
		template.URIs = []*url.URL{id.URL()}
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, template, key)
	if err != nil {
		return nil, fmt.Errorf("make certificate request: %w", err)
	}
	return der, nil
}

// ParseRequest parses an untrusted PKCS #10 request. The request must be at most 8 KiB long, have a valid ECDSA P-256
// signature, name at most one SPIFFE ID and no e-mail address, and not ask for CA permissions.
func ParseRequest(der []byte) (*Request, error) {
	if len(der) > maxRequest {
		return nil, fmt.Errorf("certificate request of %d bytes: expected at most %d", len(der), maxRequest)
	}
	csr, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return nil, fmt.Errorf("certificate request: %w", err)
	}
	if err := checkP256(csr.PublicKey); err != nil {
		return nil, fmt.Errorf("certificate request: %w", err)
	}
	if err := csr.CheckSignature(); err != nil {
		return nil, fmt.Errorf("certificate request: the sender does not hold its key: %w", err)
	}
	if len(csr.URIs) > 1 || len(csr.EmailAddresses) > 0 {
		return nil, errors.New("certificate request: expected at most one URI and no e-mail address")
	}
	if slices.ContainsFunc(csr.Extensions, asksToSign) {
		return nil, errors.New("certificate request: expected one for a leaf, found CA:true or a key usage for signing certificates")
	}
	if err := checkNames(csr.DNSNames, csr.IPAddresses); err != nil {
		return nil, fmt.Errorf("certificate request: %w", err)
	}
	r := &Request{PublicKey: csr.PublicKey, SPKI: csr.RawSubjectPublicKeyInfo, DNSNames: csr.DNSNames, IPs: csr.IPAddresses}
	if len(csr.URIs) == 1 {
		r.ID, err = ParseID(csr.URIs[0])
	}
	return r, err
}

// oidBasicConstraints is id-ce-basicConstraints (RFC 5280 4.2.1.9).
var oidBasicConstraints = asn1.ObjectIdentifier{2, 5, 29, 19}

// asksToSign reports whether an extension requests CA permissions. Extensions are never copied from
// a request; it is rejected so that the attempt is visible.
func asksToSign(e pkix.Extension) bool {
	const keyCertSign, cRLSign = 5, 6
	switch {
	case e.Id.Equal(oidBasicConstraints):
		var constraints struct {
			CA bool `asn1:"optional"`
		}
		_, err := asn1.Unmarshal(e.Value, &constraints)
		return err != nil || constraints.CA
	case e.Id.Equal(oidKeyUsage):
		var usage asn1.BitString
		_, err := asn1.Unmarshal(e.Value, &usage)
		return err != nil || usage.At(keyCertSign)+usage.At(cRLSign) > 0
	}
	return false
}

func checkNames(dnsNames []string, ips []net.IP) error {
	if len(dnsNames) > maxSubjects || len(ips) > maxSubjects {
		return fmt.Errorf("%d DNS names and %d IP addresses: expected at most %d of each", len(dnsNames), len(ips), maxSubjects)
	}
	for _, name := range dnsNames {
		if !isHostname(name) {
			return fmt.Errorf("DNS name %.80q: expected a host name in lower case", name)
		}
	}
	for _, ip := range ips {
		if len(ip) != net.IPv4len && len(ip) != net.IPv6len {
			return fmt.Errorf("IP address of %d bytes: expected 4 or 16", len(ip))
		}
	}
	return nil
}

func isHostname(s string) bool {
	if len(s) > 253 {
		return false
	}
	for label := range strings.SplitSeq(s, ".") {
		if !isLabel(label) {
			return false
		}
	}
	return true
}

// NamesAt returns the subject alternative name for a server at HOST:PORT, which is either a DNS name or an IP address.
func NamesAt(hostPort string) (names []string, ips []net.IP) {
	host, _, _ := net.SplitHostPort(hostPort)
	if ip := net.ParseIP(host); ip != nil {
		return nil, []net.IP{ip}
	}
	return []string{host}, nil
}
