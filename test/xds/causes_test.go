//go:build e2e

package xds

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/telemetry/tap"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

func TestEnvoySaysWhyRequestsAndConnectionsFail(t *testing.T) {
	t.Parallel()
	s := xdsserver.New(t)
	program := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch strings.TrimSuffix(r.Host, ".shop") {
		case "web":
			w.Header().Set("Grpc-Status", "2")
		case "invents":
			w.Header().Set("Grpc-Status", "a|b")
			w.Header().Set("X-Federator-Cause", "a|b")
			w.WriteHeader(http.StatusBadGateway)
		case "reset":
			panic(http.ErrAbortHandler)
		case "hangs", "checkout":
			<-r.Context().Done()
		}
	}))
	defer program.Close()
	alive := program.Listener.Addr().String()
	for _, name := range []string{"web", "invents", "reset", "hangs", "checkout"} {
		s.Export(declaringHTTP(xdsserver.Set("shop/"+name, "west", alive)))
	}
	setTrafficPolicy(t, s, `{"timeouts": {"request": "500ms"}}`)
	serving := func(svid string) string { return plainServer(t, "tls", grpc.Creds(showing(svid))) }
	for name, address := range map[string]string{
		"expired":   serving(s.SVID("shop/expired", time.Now().Add(-23*time.Hour))),
		"misnamed":  serving(s.SVID("shop/other", time.Now())),
		"untrusted": serving(xdsserver.NewDomain(t, xdsserver.TrustDomain).SVID("shop/untrusted", time.Now())),
		"plaintext": alive,
	} {
		s.Export(servedBy("shop/"+name, []string{"shop/" + name}, address))
		s.Object(catalog.KindMTLS, "shop/"+name, catalog.MTLS{})
	}
	silent := tcpService(t, "shop/silent", func(conn *net.TCPConn) { _, _ = io.Copy(io.Discard, conn) })
	silent.Identities = []string{"shop/silent"}
	s.Object(catalog.KindMTLS, "shop/silent", catalog.MTLS{})
	strict := freeAddress(t)
	s.Object(catalog.KindMTLS, "shop/strict", catalog.MTLS{})
	s.Export(
		silent, servedBy("shop/strict", []string{"shop/frontend"}, strict.String()), xdsserver.Set("shop/refused", "west", freeAddress(t).String()),
		tcpService(t, "shop/closing", func(conn *net.TCPConn) { _ = conn.Close() }),
		declaringHTTP(tcpService(t, "shop/garbage", func(conn *net.TCPConn) {
			_, _ = conn.Read(make([]byte, 4096))
			_, _ = io.WriteString(conn, "220 mail\r\n\r\n")
			_, _ = io.Copy(io.Discard, conn)
		})),
	)
	closing := freeAddress(t)
	dead := netip.AddrPortFrom(strict.Addr(), strict.Port()+1) // the same identity and port would be strict too
	s.Export(xdsserver.Set("shop/dead", "west", dead.String()))
	s.Object(catalog.KindAccessPolicy, "shop/dead", access.Policy{
		TargetRefs: []access.TargetRef{{Kind: "Service", Name: "dead"}},
		Deny:       []access.Rule{{Paths: []string{"/admin"}}},
	})
	proxy := envoy(t, s.Bootstrap("shop/frontend"), xdsenvoy.Proxy{
		Forward: map[netip.AddrPort]string{closing: "closing.shop"},
		Serve:   map[netip.AddrPort]netip.AddrPort{strict: netip.MustParseAddrPort(alive), dead: freeAddress(t)},
	}, delta)

	seen := startTap(t, s, proxy, alive)
	cases := []struct{ service, cause, line, tapped string }{
		{"web", "grpc-error", " plaintext [grpc-error]: 2xx=1 grpc=1 errors=1", ""},
		{"invents", "server-error", " plaintext [server-error]: 5xx=1 errors=1", ""},
		{"reset", "reset", " [reset]: 5xx=1 errors=1", ""}, // the attempt that Envoy leaves out has no connection
		{"hangs", "no-answer", " plaintext [no-answer]: none=1 errors=1", ""},
		{"checkout", "timeout", "", ""},
		{"dead", "program-down", "", ""},
		{"garbage", "protocol-error", " [protocol-error]: 5xx=1 errors=1", ""},
		{"refused", "connection-refused", " [connection-refused]: 5xx=1 errors=1", "delayed connect error: Connection refused"},
		{"silent", "connect-timeout", " [connect-timeout]: none=1 errors=1", ""},
		{"expired", "tls-expired", " [tls-expired]: 5xx=1 errors=1", "TLS handshake: CERTIFICATE VERIFY FAILED"},
		{"misnamed", "tls-wrong-name", " [tls-wrong-name]: 5xx=1 errors=1", "TLS handshake: CERTIFICATE VERIFY FAILED"},
		{"untrusted", "tls-untrusted", " [tls-untrusted]: 5xx=1 errors=1", "TLS handshake: CERTIFICATE VERIFY FAILED"},
		{"plaintext", "tls-failed", " [tls-failed]: 5xx=1 errors=1", "TLS handshake: WRONG VERSION NUMBER"},
	}
	var asking sync.WaitGroup
	for _, c := range cases {
		asking.Go(func() {
			deadline, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
			defer cancel()
			ask(deadline, proxy, c.service+".shop", "/")
		})
	}
	asking.Wait()
	conn, err := net.Dial("tcp", closing.String())
	must.OK(t, err)
	awaitClose(t, conn)
	_ = conn.Close()
	ask(t.Context(), strict, "strict.shop", "/")
	if conn, err := tls.Dial("tcp", strict.String(), &tls.Config{InsecureSkipVerify: true}); err == nil { // as "federator check" does
		_ = conn.Close()
	}

	const from = "shop/frontend in west: federated shop/"
	for _, c := range cases {
		if c.line == "" {
			c.line = " plaintext [" + c.cause + "]: 5xx=1 errors=1"
		}
		cluster := " in west-1"
		if c.service == "garbage" || c.service == "silent" {
			cluster = " in east-1"
		}
		s.Received.Await(t, "shop/"+c.service, from+c.service+cluster+c.line)
		seen.await("shop/"+c.service, c.cause+": "+c.tapped)
	}
	s.Received.Await(t, "shop/strict", from+"strict [plaintext-refused mtlspolicy/shop/strict]: connections=1")
	seen.await("shop/strict", "plaintext-refused: plaintext")
	await.Until(t, xdsserver.Patience, "the closed connection", func() error {
		lines := s.Received.Lines("shop/closing")
		return hasPrefix(strings.Join(lines, "\n"), from+"closing in east-1 plaintext [closed]: connections=1 failures=1")
	})
}

// tapped has the last request to each service that a tap has shown.
type tapped struct {
	t    *testing.T
	last sync.Map
}

// startTap taps the namespace shop, and returns when it sees the proxy's requests to a server.
func startTap(t *testing.T, s *xdsserver.Server, proxy netip.AddrPort, server string) *tapped {
	seen := &tapped{t: t}
	var tapping sync.WaitGroup
	t.Cleanup(tapping.Wait)
	tapping.Go(func() {
		watch := &tappb.WatchRequest{Service: "shop/*", Duration: durationpb.New(tap.MaxDuration), MaxRate: tap.MaxRate}
		_ = s.Taps.Watch(t.Context(), watch, func(response *tappb.WatchResponse) error { // it ends with the context
			for _, r := range response.GetRequests() {
				seen.last.Store(r.GetService(), r)
			}
			return nil
		})
	})
	s.Export(xdsserver.Set("shop/probe", "west", server)) // a tap follows the services of its namespace
	await.True(t, xdsserver.Patience, "the tap to begin", func() bool {
		ask(t.Context(), proxy, "probe.shop", "/")
		_, found := seen.last.Load("shop/probe")
		return found
	})
	return seen
}

// await returns the last request to a service, when that begins like "CAUSE: TRANSPORT FAILURE".
func (seen *tapped) await(service, want string) (r *tappb.Request) {
	seen.t.Helper()
	await.Until(seen.t, xdsserver.Patience, "a tapped request to "+service, func() error {
		found, _ := seen.last.Load(service)
		r, _ = found.(*tappb.Request)
		return hasPrefix(r.GetCause()+": "+r.GetTransportFailure(), want)
	})
	return r
}

// Envoy sends each GET twice, and then answers it without the version of HTTP or the reasons of those attempts.
func TestARepeatedRequestIsTheCallersFaultOnlyWithTheWrongVersionOfHTTP(t *testing.T) {
	t.Parallel()
	s := xdsserver.New(t)
	onlyHTTP1 := httptest.NewServer(http.NotFoundHandler())
	defer onlyHTTP1.Close()
	resets := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	resets.Config.Protocols = new(http.Protocols)
	resets.Config.Protocols.SetHTTP1(true)
	resets.Config.Protocols.SetUnencryptedHTTP2(true)
	resets.Start()
	defer resets.Close()
	s.Export(
		xdsserver.Set("shop/grpc", "west", plainServer(t, "any")),
		declaringHTTP(xdsserver.Set("shop/old", "west", onlyHTTP1.Listener.Addr().String())),
		declaringHTTP(xdsserver.Set("shop/both", "west", resets.Listener.Addr().String())),
		tcpService(t, "shop/closes", func(conn *net.TCPConn) {
			_, _ = conn.Read(make([]byte, 4096))
			_ = conn.Close()
		}),
	)
	proxy := envoy(t, s.Bootstrap("shop/frontend"), xdsenvoy.Proxy{}, delta)
	seen := startTap(t, s, proxy, onlyHTTP1.Listener.Addr().String())
	cases := []struct {
		service  string
		useHTTP2 bool
		cause    string
	}{
		{"grpc", false, "wrong-protocol HTTP/1.1 to port 80, which declares grpc"},
		{"old", true, "wrong-protocol HTTP/2 to port 80, which declares http"},
		{"both", true, "reset"},
		{"closes", true, "reset"},
	}
	for _, c := range cases {
		transport := &http.Transport{Protocols: new(http.Protocols), DisableKeepAlives: true}
		transport.Protocols.SetHTTP1(!c.useHTTP2)
		transport.Protocols.SetUnencryptedHTTP2(c.useHTTP2)
		request := must.Get(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+proxy.String(), nil))
		request.Host = c.service + ".shop"
		response, err := transport.RoundTrip(request)
		must.OK(t, err)
		must.OK(t, response.Body.Close())
	}
	for _, c := range cases {
		word, _, _ := strings.Cut(c.cause, " ")
		seen.await("shop/"+c.service, word+": ")
		await.Until(t, xdsserver.Patience, "the cause of the request to "+c.service, func() error {
			if lines := s.Received.Lines("shop/" + c.service); len(lines) != 1 || !strings.HasSuffix(lines[0], "["+c.cause+"]: 5xx=1 errors=1") {
				return fmt.Errorf("expected one failure with %q, found %q", c.cause, lines)
			}
			return nil
		})
	}
}

func TestATapNamesTheEndpointThatFailedAndNotTheOneThatEnvoyChoseNext(t *testing.T) {
	t.Parallel()
	s := xdsserver.New(t)
	servers := &crashingServers{got: map[string]int{}}
	west, east := servers.start(t, "west", 1), servers.start(t, "east", 1)
	s.Export(declaringHTTP(xdsserver.Set("shop/checkout", "west", west...)), declaringHTTP(xdsserver.Set("shop/checkout", "east", east...)))
	proxy := envoy(t, s.Bootstrap("shop/frontend"), xdsenvoy.Proxy{}, delta)
	seen := startTap(t, s, proxy, east[0])
	ask(t.Context(), proxy, "checkout.shop", "/reset")
	if r := seen.await("shop/checkout", "reset: "); r.GetRegion() != "west" || r.GetEndpoint() != west[0] {
		t.Errorf("expected %s in west, found %v", west[0], r)
	}
}

func TestTheCallsOfADeniedCallerToAProxylessServerAreRefusals(t *testing.T) {
	eachDataPlane(t, func(t *testing.T, s *xdsserver.Server, connect connect) {
		secured(t, s)
		s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{Callers: []string{"shop/other"}})
		c := connect(s.Bootstrap("shop/frontend"), "checkout.shop")
		await.Until(t, xdsserver.Patience, "the refusals", func() error {
			c.fails(t, "PermissionDenied")
			const want = "[denied mtlspolicy/shop/checkout does not list the caller]: 4xx="
			if found := strings.Join(s.Received.Lines("shop/checkout"), "\n"); !strings.Contains(found, want) {
				return fmt.Errorf("expected %q, found %q", want, found)
			}
			return nil
		})
	})
}

func hasPrefix(text, prefix string) error {
	if !strings.HasPrefix(text, prefix) {
		return fmt.Errorf("expected %q, found %q", prefix, text)
	}
	return nil
}

// declaringHTTP changes the port of a set. On one that declares gRPC, it is the caller's fault if HTTP/1 gets no valid answer.
func declaringHTTP(set *catalog.EndpointSet) *catalog.EndpointSet {
	set.Ports[0].AppProtocol = "http"
	return set
}
