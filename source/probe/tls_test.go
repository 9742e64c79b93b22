package probe

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/federator/federator/catalog"
)

// authority is a CA for servers of tests.
type authority struct {
	t    *testing.T
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) *authority {
	a := &authority{t: t}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "the CA of tests"}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-2 * time.Hour), NotAfter: time.Now().Add(time.Hour), KeyUsage: x509.KeyUsageCertSign,
	}
	a.cert, a.key = a.sign(template, template, nil)
	return a
}

func (a *authority) sign(template, parent *x509.Certificate, by *ecdsa.PrivateKey) (*x509.Certificate, *ecdsa.PrivateKey) {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	if by == nil {
		by = key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), by)
	if err != nil {
		a.t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		a.t.Fatal(err)
	}
	return cert, key
}

func (a *authority) pem() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.cert.Raw}))
}

// server is the TLS of a server whose certificate is valid from and to so much from now.
func (a *authority) server(from, to time.Duration, name string, ips ...net.IP) *tls.Config {
	cert, key := a.sign(&x509.Certificate{
		SerialNumber: big.NewInt(2), DNSNames: []string{name}, IPAddresses: ips,
		NotBefore: time.Now().Add(from), NotAfter: time.Now().Add(to), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}, a.cert, a.key)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert.Raw}, PrivateKey: key}}}
}

func TestChecksOverTLS(t *testing.T) {
	ca := newAuthority(t)
	serve := func(config *tls.Config) string {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Probe") == "" || r.Host != "shop.example" {
				w.WriteHeader(http.StatusUnauthorized)
			}
		}))
		s.Config.ErrorLog = nil
		s.TLS = config
		s.StartTLS()
		t.Cleanup(s.Close)
		return s.Listener.Addr().String()
	}
	good := serve(ca.server(-time.Hour, time.Hour, "shop.example"))
	old := serve(ca.server(-2*time.Hour, -time.Hour, "shop.example"))
	early := serve(ca.server(time.Hour/2, time.Hour, "shop.example"))
	ofAddress := serve(ca.server(-time.Hour, time.Hour, "other.example", net.IPv4(127, 0, 0, 1)))
	text := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(text.Close)
	plain := text.Listener.Addr().String()

	trusted := catalog.CheckDetail{TLS: true, CA: ca.pem(), ServerName: "shop.example"}
	with := func(change func(*catalog.CheckDetail)) catalog.CheckDetail {
		d := trusted
		change(&d)
		return d
	}
	headers := with(func(d *catalog.CheckDetail) { d.Headers = "X-Probe: yes\n" })
	for _, tc := range []struct {
		name, address, host string
		kind                catalog.CheckKind
		detail              catalog.CheckDetail
		want                string
	}{
		{"https", good, "shop.example", catalog.CheckHTTP, headers, ""},
		{"the name is that of the Host header", good, "shop.example:443", catalog.CheckHTTP, with(func(d *catalog.CheckDetail) { d.ServerName, d.Status = "", "401" }), ""},
		{"status", good, "shop.example", catalog.CheckHTTP, trusted, "expected an HTTP status of 200 to 399, found 401"},
		{"expected status", good, "", catalog.CheckHTTP, with(func(d *catalog.CheckDetail) { d.Status = "204,400-401" }), ""},
		{"expired", old, "", catalog.CheckHTTP, trusted, "expected a certificate that is valid now, found one for shop.example, expired at " + time.Now().Add(-time.Hour).UTC().Format("2006-01-02T15")},
		{"not yet valid", early, "", catalog.CheckHTTP, trusted, "expected a certificate that is valid now, found one for shop.example, valid from "},
		{"wrong name", good, "", catalog.CheckHTTP, with(func(d *catalog.CheckDetail) { d.ServerName = "db.example" }), "expected a certificate for db.example, found one for shop.example"},
		{"no name", good, "", catalog.CheckTCP, with(func(d *catalog.CheckDetail) { d.ServerName = "" }), "expected a certificate for 127.0.0.1, found one for shop.example; set serverName in the check"},
		{"the address is in the certificate", ofAddress, "", catalog.CheckTCP, with(func(d *catalog.CheckDetail) { d.ServerName = "" }), ""},
		{"another CA", good, "", catalog.CheckTCP, with(func(d *catalog.CheckDetail) { d.CA = newAuthority(t).pem() }), "expected a certificate of a known CA, found one for shop.example, signed by \"CN=the CA of tests\""},
		{"any certificate", old, "", catalog.CheckTCP, catalog.CheckDetail{TLS: true, SkipVerify: true}, ""},
		{"tcp", good, "", catalog.CheckTCP, trusted, ""},
		{"plain text, tcp", plain, "", catalog.CheckTCP, trusted, "expected TLS, found a response that is not TLS"},
		{"plain text, https", plain, "", catalog.CheckHTTP, trusted, "expected TLS, found a response that is not TLS"},
		{"a CA without certificates", good, "", catalog.CheckTCP, with(func(d *catalog.CheckDetail) { d.CA = "x" }), "found none"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			check := catalog.Check{Path: "/", Host: tc.host, Timeout: ample}
			check.Ask(tc.kind, tc.detail)
			expectError(t, NewChecker().Once(t.Context(), Target{Address: tc.address, Check: check}), tc.want)
		})
	}
}

func TestGRPCChecksOverTLS(t *testing.T) {
	ca := newAuthority(t)
	l := listen(t)
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(ca.server(-time.Hour, time.Hour, "shop.example"))))
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	done := make(chan error, 1)
	go func() { done <- server.Serve(l) }()
	defer func() { server.Stop(); <-done }()
	for name, want := range map[string]string{"shop.example": "", "db.example": "expected a certificate for db.example, found one for shop.example"} {
		check := catalog.Check{Timeout: ample}
		check.Ask(catalog.CheckGRPC, catalog.CheckDetail{TLS: true, CA: ca.pem(), ServerName: name})
		expectError(t, NewChecker().Once(t.Context(), Target{Address: l.Addr().String(), Check: check}), want)
	}
}
