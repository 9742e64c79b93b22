package testrequests

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

var web = catalog.ServiceName{Namespace: "shop", Name: "web"}

func addressOf(s *httptest.Server) netip.AddrPort {
	return netip.MustParseAddrPort(s.Listener.Addr().String())
}

func serve(t *testing.T, handler http.HandlerFunc) netip.AddrPort {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return addressOf(server)
}

// raw answers a request with some bytes, and closes the connection.
func raw(text string, reset bool) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(conn, text)
		if reset {
			_ = conn.(*net.TCPConn).SetLinger(0)
		}
		_ = conn.Close()
	}
}

func TestSendNoticesEveryWayToFail(t *testing.T) {
	var redirected atomic.Bool
	elsewhere := serve(t, func(http.ResponseWriter, *http.Request) { redirected.Store(true) })
	status := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", "http://"+elsewhere.String())
			w.WriteHeader(code)
			fmt.Fprint(w, "the cart")
		}
	}
	stalls := func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}
	for _, c := range []struct {
		name    string
		handler http.HandlerFunc
		tls     bool
		want    string
	}{
		{name: "success", handler: status(200)},
		{name: "redirect", handler: status(302), want: "status 302"},
		{name: "denial", handler: status(403), want: "status 403"},
		{name: "rate limit", handler: status(429), want: "status 429"},
		{name: "error", handler: status(503), want: "status 503"},
		{name: "wrong page", handler: func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "secret") }, want: "lacks the text"},
		{name: "endless page", want: "lacks the text", handler: func(w http.ResponseWriter, _ *http.Request) {
			for _, err := w.Write(nil); err == nil; _, err = w.Write(make([]byte, 1<<16)) {
			}
		}},
		{name: "hang", handler: func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, want: "within the timeout"},
		{name: "stalled body", handler: stalls, want: "within the timeout"},
		{name: "close", handler: raw("", false), want: "reset or closed"},
		{name: "reset", handler: raw("", true), want: "reset or closed"},
		{name: "cut body", handler: raw("HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\nthe cart", false), want: "broke off"},
		{name: "another protocol", handler: raw("SSH-2.0-secret\r\n", false), want: "was not HTTP"},
		{name: "no TLS", handler: status(200), tls: true, want: "TLS handshake failed"},
	} {
		timeout := time.Minute
		if c.want == "within the timeout" {
			timeout = 50 * time.Millisecond
		}
		request := &catalog.TestRequest{Port: 80, Path: "/", TLS: c.tls, Contains: "cart", Timeout: new(catalog.Duration(timeout))}
		got := ""
		if err := send(t.Context(), serve(t, c.handler), web, request); err != nil {
			got = describe(err)
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") || strings.Contains(got, "secret") {
			t.Errorf("%s: expected %q, found %q", c.name, c.want, got)
		}
	}
	if redirected.Load() {
		t.Error("a redirect was followed")
	}
}

func TestSendWithoutAPathOnlyConnects(t *testing.T) {
	greeting := func(text string) netip.AddrPort {
		l := must.Get(net.Listen("tcp", "127.0.0.1:0"))
		t.Cleanup(func() { _ = l.Close() })
		go func() {
			if conn, err := l.Accept(); err == nil {
				defer conn.Close()
				_, _ = io.WriteString(conn, text)
				if sent, _ := io.ReadAll(conn); len(sent) > 0 {
					t.Errorf("the test sent %q", sent)
				}
			}
		}()
		return netip.MustParseAddrPort(l.Addr().String())
	}
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	defer secure.Close()
	closed := httptest.NewServer(nil)
	closed.Close()
	short := new(catalog.Duration(100 * time.Millisecond))
	for _, c := range []struct {
		name    string
		address netip.AddrPort
		request catalog.TestRequest
		want    string
	}{
		{name: "a silent server", address: greeting("")},
		{name: "a closed port", address: addressOf(closed), want: "refused"},
		{name: "a greeting", address: greeting("220 mail ready"), request: catalog.TestRequest{Contains: "220"}},
		{name: "another one", address: greeting("421 busy"), request: catalog.TestRequest{Contains: "220", Timeout: short}, want: "lacks"},
		{name: "an endless one", address: greeting(strings.Repeat("x", maxGreeting)), request: catalog.TestRequest{Contains: "220"}, want: "lacks"},
		{name: "none", address: greeting(""), request: catalog.TestRequest{Contains: "220", Timeout: short}, want: "timeout"},
		{name: "TLS", address: addressOf(secure), request: catalog.TestRequest{TLS: true}},
		{name: "no TLS", address: serve(t, http.NotFound), request: catalog.TestRequest{TLS: true}, want: "TLS handshake failed"},
	} {
		if got := Try(t.Context(), c.address, web, &c.request); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: expected %q, found %q", c.name, c.want, got)
		}
	}
}

func TestSendKeepsTheHostWhateverThePath(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Host, r.RequestURI) }))
	defer server.Close()
	for _, path := range []string{"/cart?id=1", "//other.example/", "/@other.example"} {
		request := &catalog.TestRequest{Port: 443, Path: path, TLS: true, Contains: "web.shop.svc.clusterset.local:443" + path}
		if err := send(t.Context(), addressOf(server), web, request); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
}

// catalogWith has one endpoint of the service, and a test request for a port.
func catalogWith(t *testing.T, source string, endpoint netip.AddrPort, port uint16) *catalog.Catalog {
	set := &catalog.EndpointSet{
		SetKey:    catalog.SetKey{Cluster: "west-1", Service: web},
		Source:    source,
		Ports:     []catalog.Port{{Protocol: catalog.TCP, Number: endpoint.Port()}},
		Endpoints: []catalog.Endpoint{{ID: "1", Address: endpoint.Addr(), Weight: 1, Health: catalog.Healthy}},
	}
	policy := &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: web.String()},
		Version:   catalog.ObjectVersion{Generation: 1, Region: "west"},
		Spec:      must.Get(json.Marshal(catalog.Policy{TestRequest: &catalog.TestRequest{Port: uint32(port), Path: "/"}})),
	}
	c := catalog.New("west", "west")
	records := []catalog.Record{{Set: set}, {Object: policy}}
	must.OK(t, c.Reset(catalog.Snapshot{Region: "west", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()))
	return c
}

func TestChooseReachesOnlyTheService(t *testing.T) {
	for _, c := range []struct {
		name, source, endpoint, clustersetIP string
		port                                 uint16
		want                                 string
	}{
		{name: "an endpoint", source: "file", endpoint: "192.0.2.1:80", port: 80, want: "192.0.2.1:80"},
		{name: "the clusterset IP", source: "kube", endpoint: "192.0.2.1:80", clustersetIP: "192.0.2.9", port: 80, want: "192.0.2.9:80"},
		{name: "another port", source: "file", endpoint: "192.0.2.1:80", port: 22, want: "no TCP port 22"},
		{name: "another port of the clusterset IP", source: "kube", endpoint: "192.0.2.1:80", clustersetIP: "192.0.2.9", port: 22, want: "no TCP port 22"},
		{name: "a link-local address", source: "file", endpoint: "169.254.0.7:80", port: 80, want: "only on its own machine"},
		{name: "a pod on the loopback address", source: "kube", endpoint: "127.0.0.1:80", port: 80, want: "only on its own machine"},
	} {
		s := NewSender(catalogWith(t, c.source, netip.MustParseAddrPort(c.endpoint), c.port), func(catalog.ServiceName) []netip.Addr {
			if c.clustersetIP == "" {
				return nil
			}
			return []netip.Addr{netip.MustParseAddr(c.clustersetIP)}
		})
		address, _, err := s.choose(s.catalog.Service(web), s.catalog.Conditions(), c.port)
		if got := fmt.Sprint(address, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: expected %q, found %q", c.name, c.want, got)
		}
	}
}

func TestSenderRecordsItsRequests(t *testing.T) {
	address := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) })
	s := NewSender(catalogWith(t, "file", address, address.Port()), func(catalog.ServiceName) []netip.Addr { return nil })
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		s.Run(ctx)
	}()
	began := time.Now()
	s.SendTo([]catalog.ServiceName{web})
	await.True(t, time.Minute, "two requests", func() bool { return len(s.Samples(began, time.Now())) >= 2 })
	if got := s.Samples(began, time.Now())[0]; got.Failed != 1 || got.Cluster != "west-1" || !strings.HasSuffix(got.Detail, "429") {
		t.Errorf("found %+v", got)
	}
	stop()
	<-stopped
}
