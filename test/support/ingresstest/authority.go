package ingresstest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"testing"
	"time"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/test/support/must"
)

// Authority is a CA outside the federation.
type Authority struct {
	// PEM and Pool have its certificate.
	PEM  string
	Pool *x509.CertPool

	t           testing.TB
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// NewAuthority returns one with a new key.
func NewAuthority(t testing.TB) *Authority {
	a := &Authority{t: t, Pool: x509.NewCertPool()}
	a.certificate, a.key = a.sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: "test CA"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	})
	a.PEM = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.certificate.Raw}))
	a.Pool.AddCert(a.certificate)
	return a
}

func (a *Authority) sign(template *x509.Certificate) (*x509.Certificate, *ecdsa.PrivateKey) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.OK(a.t, err)
	parent, signer := a.certificate, a.key
	if parent == nil {
		parent, signer = template, key
	}
	template.NotBefore = time.Now().Add(-time.Hour)
	if template.NotAfter.IsZero() {
		template.NotAfter = time.Now().AddDate(0, 0, 90)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	must.OK(a.t, err)
	certificate, err := x509.ParseCertificate(der)
	must.OK(a.t, err)
	return certificate, key
}

// Issue returns a certificate for servers and clients, with a common name and some host names.
func (a *Authority) Issue(commonName string, hosts ...string) ingress.KeyPair {
	return a.IssueUntil(time.Time{}, commonName, hosts...)
}

// IssueUntil is like [Authority.Issue] for a certificate that expires at a time, and not in 90 days.
func (a *Authority) IssueUntil(end time.Time, commonName string, hosts ...string) ingress.KeyPair {
	certificate, key := a.sign(&x509.Certificate{Subject: pkix.Name{CommonName: commonName}, DNSNames: hosts, NotAfter: end})
	der, err := x509.MarshalPKCS8PrivateKey(key)
	must.OK(a.t, err)
	return ingress.KeyPair{
		Chain: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw}),
		Key:   pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}),
	}
}

// IssueForGo is [Authority.Issue] for a tls.Config.
func (a *Authority) IssueForGo(commonName string, hosts ...string) []tls.Certificate {
	pair := a.Issue(commonName, hosts...)
	certificate, err := tls.X509KeyPair(pair.Chain, pair.Key)
	must.OK(a.t, err)
	return []tls.Certificate{certificate}
}
