//go:build e2e

package xds

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// What follows the request for an upgrade is the next request for a server that declines it.
func TestADeclinedUpgradeDoesNotBypassAnAccessPolicy(t *testing.T) {
	t.Parallel()
	var denied atomic.Int32
	program := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/admin" {
			denied.Add(1)
		}
	}))
	s, endpoint := xdsserver.New(t), freeAddress(t)
	s.Object(catalog.KindAccessPolicy, "shop/admin", access.Policy{Deny: []access.Rule{{Paths: []string{"/admin"}}}})
	s.Export(xdsserver.Set("shop/checkout", "west", endpoint.String()))
	envoy(t, s.Bootstrap("shop/checkout"), xdsenvoy.Proxy{
		Serve: map[netip.AddrPort]netip.AddrPort{endpoint: netip.MustParseAddrPort(program.Listener.Addr().String())},
	}, delta)
	gets(t, endpoint, "checkout.shop", "200")

	const next = "GET /admin HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"
	for _, protocol := range []string{"websocket", "SPDY/3.1", "tcp", "TLS/1.2", "h2c"} {
		for when, early := range map[string]string{"before": next, "after": ""} {
			conn, err := net.Dial("tcp", endpoint.String())
			must.OK(t, err)
			must.OK(t, conn.SetDeadline(time.Now().Add(patience)))
			fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n%s", protocol, early)
			responses := bufio.NewReader(conn)
			_, _ = responses.Peek(1)
			fmt.Fprint(conn, next)
			_, _ = io.Copy(io.Discard, responses) // Envoy may reset the connection
			must.OK(t, conn.Close())
			if denied.Swap(0) > 0 {
				t.Errorf("%s: a request that was sent %s the response reached the program", protocol, when)
			}
		}
	}
	program.Close() // waits for the requests in progress
	if denied.Load() > 0 {
		t.Error("a denied request reached the program")
	}
}
