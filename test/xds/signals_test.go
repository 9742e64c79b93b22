//go:build e2e

package xds

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// ask sends one request, and returns the status or 0, and the body.
func ask(ctx context.Context, at netip.AddrPort, host, path string) (int, string) {
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprint("http://", at, path), nil)
	request.Host = host
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(body)
}

func TestEnvoyReportsEachRequestAndConnectionOnce(t *testing.T) {
	t.Parallel()
	s := xdsserver.New(t)
	abandoned, abandon := context.WithCancel(t.Context())
	defer abandon()
	program := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/missing":
			w.WriteHeader(http.StatusNotFound)
		case "/hang":
			abandon()
			<-r.Context().Done()
		case "/broken":
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		}
	}))
	defer program.Close()
	var nextCode atomic.Uint32
	failing := plainServer(t, "rpc", grpc.UnaryInterceptor(func(context.Context, any, *grpc.UnaryServerInfo, grpc.UnaryHandler) (any, error) {
		return nil, status.Error(codes.Code(nextCode.Load()), "as planned")
	}))
	alive, dead, echo := program.Listener.Addr().String(), freeAddress(t).String(), startEcho(t, anyPort, "hi")
	s.Export(
		xdsserver.Set("shop/probe", "west", alive), xdsserver.Set("shop/empty", "west"), xdsserver.Set("shop/rpc", "west", failing),
		xdsserver.Set("shop/web", "west", dead), xdsserver.Set("shop/web", "east", alive),
		xdsserver.Set("shop/checkout", "west", alive), xdsserver.Set("shop/v2", "west", alive), xdsserver.Set("shop/shadow", "west", alive),
		xdsserver.Set("shop/db", "east", dead, echo.Addr().String()), xdsserver.Set("shop/down", "west", dead),
		servedBy("shop/secure", []string{"shop/secure"}, tlsServer(t, s, "secure")),
	)
	const many = 40 // series, which are more than Envoy would repeat as one message
	for i := range many {
		s.Export(xdsserver.Set(fmt.Sprint("shop/s", i), "west", alive))
	}
	s.Object(catalog.KindMTLS, "shop/secure", catalog.MTLS{})
	mirrored := ruleFor(everyCall, weighted("v2", 1))
	mirrored.Filters.Mirrors = []traffic.Mirror{{Backend: weighted("shadow", 0), PerMillion: 1_000_000}}
	routeCheckout(s, mirrored, ruleFor(traffic.Match{Path: "/nowhere"}))

	b, db, down, metrics := s.Bootstrap("shop/frontend"), freeAddress(t), freeAddress(t), freeAddress(t)
	b.Servers = append(b.Servers, &pb.XDSServer{Address: dead}) // half of the reports go there first
	proxy := envoy(t, b, xdsenvoy.Proxy{
		Forward: map[netip.AddrPort]string{db: "db.shop", down: "down.shop"},
		Metrics: xdsenvoy.Metrics{Listen: metrics, AdminSocket: b.SVID + "/admin"},
	}, delta)
	gets(t, proxy, "probe.shop", "200")

	for _, call := range []struct {
		host, path string
		status     int
	}{
		{"web.shop", "/", 200}, {"web.shop", "/missing", 404}, {"web.shop", "/broken", 200},
		{"empty.shop", "/", 503}, {"checkout.shop", "/", 200}, {"checkout.shop", "/nowhere", 500}, {"unknown.shop", "/", 404},
	} {
		if found, body := ask(t.Context(), proxy, call.host, call.path); found != call.status {
			t.Fatalf("%s%s: expected %d, found %d %s", call.host, call.path, call.status, found, body)
		}
	}
	for i := range many {
		ask(t.Context(), proxy, fmt.Sprint("s", i, ".shop"), "/")
	}
	ask(abandoned, proxy, "web.shop", "/hang")
	for _, code := range []codes.Code{codes.NotFound, codes.Internal} {
		nextCode.Store(uint32(code))
		if _, _, err := through(t, proxy, "rpc.shop")(); status.Code(err) != code {
			t.Fatalf("expected %s, found %v", code, err)
		}
	}
	_, _, err := through(t, proxy, "secure.shop")()
	must.OK(t, err)
	_, err = openSession(t, db, "") // one of the two tries the dead endpoint first
	must.OK(t, err)
	session, err := openSession(t, db, "")
	must.OK(t, err)
	if _, err := openSession(t, down, ""); err == nil {
		t.Fatal("expected a connection without a server to fail")
	}

	const from = "shop/frontend in west: federated "
	s.Received.Await(t, "shop/db", from+"shop/db in east-1 plaintext: connections=2 sent=12 received=18 open")
	s.Received.Await(t, "shop/down", from+"shop/down in west-1 [connection-refused]: connections=1 failures=1")
	s.Received.Await(t, "shop/web", from+"shop/web in east-1 plaintext: 2xx=1 4xx=1",
		from+"shop/web in east-1 plaintext [broken-response]: 2xx=1 errors=1", from+"shop/web in east-1 plaintext [caller-left]: none=1")
	s.Received.Await(t, "shop/empty", from+"shop/empty [no-endpoint]: 5xx=1 errors=1")
	s.Received.Await(t, "shop/checkout", from+"shop/checkout [missing-backend]: 5xx=1 errors=1", from+"shop/v2 in west-1 plaintext: 2xx=1")
	s.Received.Await(t, "shop/shadow")
	s.Received.Await(t, "shop/rpc", from+"shop/rpc in west-1 plaintext: 4xx=1",
		from+"shop/rpc in west-1 plaintext [grpc-error]: 2xx=1 grpc=1 errors=1")
	s.Received.Await(t, "shop/secure", from+"shop/secure in west-1 encrypted: 2xx=1")
	for i := range many {
		s.Received.Await(t, fmt.Sprint("shop/s", i), fmt.Sprint(from, "shop/s", i, " in west-1 plaintext: 2xx=1"))
	}

	must.OK(t, errors.Join(session.roundTrip(), session.Close()))
	s.Received.Await(t, "shop/db", from+"shop/db in east-1 plaintext: connections=2 sent=17 received=23 open")
	if n := s.Received.Ignored(); n > 0 {
		t.Errorf("expected no ignored entries, found %d", n)
	}
	for _, query := range []string{"", "?usedonly", "?filter=golden|upstream_rq_total"} {
		_, page := ask(t.Context(), metrics, "envoy", xdsenvoy.MetricsPath+query)
		hasSignals := strings.Contains(page, "envoy_golden")
		if !strings.Contains(page, "envoy_cluster_upstream_rq_total") || hasSignals != strings.Contains(query, "golden") {
			t.Errorf("%q: expected Envoy's own metrics, and the signals only on request, found %.300s", query, page)
		}
	}
}

func TestASilentCloseFailsAlsoAfterAFailedAttemptToConnect(t *testing.T) {
	t.Parallel()
	s := xdsserver.New(t)
	forward := map[netip.AddrPort]string{}
	for name, linger := range map[string]int{"closes": -1, "resets": 0} {
		server, err := net.Listen("tcp", anyPort)
		must.OK(t, err)
		defer server.Close()
		go serveConnections(server, func(conn *net.TCPConn) {
			_, _ = conn.Read(make([]byte, 1)) // so Envoy knows that it is connected
			_ = conn.SetLinger(linger)
			_ = conn.Close()
		})
		s.Export(xdsserver.Set("shop/"+name, "west", freeAddress(t).String(), server.Addr().String()))
		forward[freeAddress(t)] = name + ".shop"
	}
	s.Export(xdsserver.Set("shop/probe", "west", plainServer(t, "probe")))
	proxy := envoy(t, s.Bootstrap("shop/frontend"), xdsenvoy.Proxy{Forward: forward}, delta)
	through(t, proxy, "probe.shop").reaches(t, "probe")

	for port := range forward {
		for range 2 { // at least one of the two tries the dead endpoint first
			conn, err := net.Dial("tcp", port.String())
			must.OK(t, err)
			must.Get(io.WriteString(conn, "?"))
			awaitClose(t, conn)
			_ = conn.Close()
		}
	}
	for _, service := range []string{"shop/closes", "shop/resets"} {
		want := "shop/frontend in west: federated " + service + " in west-1 plaintext [closed]: connections=2 failures=2"
		await.Until(t, xdsserver.Patience, "the failures of "+service, func() error {
			if lines := s.Received.Lines(service); !slices.Contains(lines, want) {
				return fmt.Errorf("found %q", lines)
			}
			return nil
		})
	}
}
