package operator

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// tlsServer returns the address of an HTTPS server.
func tlsServer(t *testing.T, config *tls.Config) string {
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.TLS = config
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// tcpServer returns the address of a server that handles one connection at a time.
func tcpServer(t *testing.T, handle func(net.Conn)) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			handle(c)
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}

// mtlsServer starts a server with a one-hour certificate of shop/ACCOUNT, and returns its address. It sets the replica's clock
// ahead, so that the certificate has the given age.
func (f *fixture) mtlsServer(ca *identity.Intermediate, account string, age time.Duration) string {
	key, err := identity.NewKey()
	must.OK(f.t, err)
	request := identity.WorkloadRequest{Namespace: "shop", ServiceAccount: account, PublicKey: key.Public(), TTL: time.Hour}
	chain, err := ca.SignWorkload(request, time.Now())
	must.OK(f.t, err)
	f.server.Now = func() time.Time { return time.Now().Add(age) }
	f.rewire()
	return tlsServer(f.t, &tls.Config{ClientAuth: tls.RequireAnyClientCert,
		Certificates: []tls.Certificate{{Certificate: chain, PrivateKey: key}}})
}

// Each server has a certificate for one hour, and check runs when it has the given age. Renewal is overdue after three quarters of
// the lifetime, or 45 minutes. The service's only identity is the account cart. A case without a code expects no problem.
func TestCheckJudgesTheCertificatesOfServers(t *testing.T) {
	f := newFixture(t)
	f.apply(cartWithIdentities("shop/cart"))
	_, err := f.server.RequireMTLS(f.localContext(), &pb.RequireMTLSRequest{Service: "shop/cart", Ports: []string{"tls"}})
	must.OK(f.t, err)
	otherRoot, err := identity.NewRoot(domain, time.Now())
	must.OK(f.t, err)
	for _, tt := range []struct {
		ca         *identity.Intermediate
		account    string
		age        time.Duration
		code, want string
	}{
		{ca: f.ca, account: "cart", age: 40 * time.Minute, want: ""},
		{ca: f.ca, account: "cart", age: 50 * time.Minute, code: "workload-certificate-expiring", want: "has not been renewed"},
		{
			ca:      f.ca,
			account: "cart",
			age:     2 * time.Hour,
			code:    "workload-certificate-invalid",
			want:    `sa/cart" at 10.1.0.1:8443 expired at`,
		},
		{ca: f.ca, account: "other", age: 0, code: "workload-certificate-invalid", want: "is not for an identity of the service"},
		{ca: f.intermediate(otherRoot), account: "cart", age: 0, code: "workload-certificate-invalid", want: "is not trusted"},
	} {
		server := f.mtlsServer(tt.ca, tt.account, tt.age)
		f.server.DialEndpoint = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, server)
		}
		problems := f.problems()
		p := cmp.Or(problems["workload-certificate-invalid"], problems["workload-certificate-expiring"])
		if p.GetCode() != tt.code || !strings.Contains(p.GetFound(), tt.want) {
			t.Errorf("%s after %s: expected %s with %q, found %v", tt.account, tt.age, tt.code, tt.want, p)
		}
	}
}

// shop/cart requires mTLS at 10.1.0.1:8443. Each case redirects check's connection to a local server of another kind. want is
// the problem's severity and the start of its text, or "" for no problem.
func TestCheckReportsAnMTLSPortThatDoesNotEnforceIt(t *testing.T) {
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	plainGRPC := grpc.NewServer()
	go func() { _ = plainGRPC.Serve(l) }()
	defer plainGRPC.Stop()

	f := newFixture(t)
	f.apply(cartWithIdentities("shop/cart"))
	_, err = f.server.RequireMTLS(f.localContext(), &pb.RequireMTLSRequest{Service: "shop/cart", Ports: []string{"tls"}})
	must.OK(f.t, err)
	for _, tt := range []struct{ name, server, want string }{
		{"HTTP", web.Listener.Addr().String(), "error: plaintext at 10.1.0.1:8443"},
		{"gRPC", l.Addr().String(), "error: plaintext at 10.1.0.1:8443"},
		{"an echo", tcpServer(t, func(c net.Conn) { _, _ = io.Copy(c, c) }), "error: plaintext"},
		{"a database that hangs up", tcpServer(t, func(net.Conn) {}), "warning: no answer"},
		{"TLS for anybody", tlsServer(t, &tls.Config{}), "error: TLS without a request for a client certificate"},
		{"mTLS", tlsServer(t, &tls.Config{ClientAuth: tls.RequireAnyClientCert}), ""},
		{"mTLS 1.2", tlsServer(t, &tls.Config{ClientAuth: tls.RequireAnyClientCert, MaxVersion: tls.VersionTLS12}), ""},
		// The last two are not reported, because neither a TLS alert nor a closed port shows that mTLS can be bypassed.
		{"TLS that refuses the handshake", tlsServer(t, &tls.Config{NextProtos: []string{"postgresql"}}), ""},
		{"a closed port", "", ""},
	} {
		f.server.DialEndpoint = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address != "10.1.0.1:8443" {
				t.Errorf("%s: expected only the endpoint's mTLS port to be tried, found %s", tt.name, address)
			}
			if tt.server == "" {
				return nil, errors.New("connection refused")
			}
			return new(net.Dialer).DialContext(ctx, network, tt.server)
		}
		found := ""
		if p := f.problems()["mtls-not-enforced"]; p != nil {
			found = p.GetSeverity() + ": " + p.GetFound()
		}
		if !strings.HasPrefix(found, tt.want) || tt.want == "" && found != "" {
			t.Errorf("%s: expected %q, found %q", tt.name, tt.want, found)
		}
	}
}
