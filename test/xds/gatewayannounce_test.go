//go:build e2e && unix

package xds

import (
	"crypto/tls"
	"net"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/internal/eastwest/tunnel"
	"github.com/federator/federator/internal/test/xdsserver"
)

// The remote gateway announces a sidecar's handshake only if the tunnel's request says that the caller has spoken.
func TestATunnelSaysThatItsCallerHasSpoken(t *testing.T) {
	t.Parallel()
	t.Run("through internal listeners", func(t *testing.T) { reportsFirstBytes(t, false) })
	t.Run("with a bootstrap of release 0.4.0", func(t *testing.T) { reportsFirstBytes(t, true) })
}

func reportsFirstBytes(t *testing.T, older bool) {
	t.Parallel()
	const connections = 20
	n := newNetworks(t)
	west, east := newGateway(t, n.west, "w"), newGateway(t, n.east, "e")
	west.older = older
	received := make(chan string, 1000)
	east.Advertise = []string{acceptTunnels(t, east, received)}
	echo := echoSet(t, "shop/echo", "hello")
	n.export(echo)
	lane := west.port(n.openLanes(1, echo)[0])
	n.start(west, east)
	awaitSession(t, lane, "")
	for len(received) > 0 {
		<-received
	}

	// While the gateway is stopped, the bytes arrive together with their connections, as those of a sidecar do.
	ok(t, west.Cmd.Process.Signal(syscall.SIGSTOP))
	defer func() { _ = west.Cmd.Process.Signal(syscall.SIGCONT) }()
	for range connections {
		conn, err := net.Dial("tcp", lane.String())
		ok(t, err)
		defer conn.Close()
		_, err = conn.Write([]byte("hello"))
		ok(t, err)
	}
	ok(t, west.Cmd.Process.Signal(syscall.SIGCONT))
	for i := range connections {
		select {
		case found := <-received:
			if found != "5" {
				t.Errorf("tunnel %d: expected %s to be 5, found %q", i, tunnel.ReceivedHeader, found)
			}
		case <-time.After(patience):
			t.Fatalf("expected %d tunnels, found %d", connections, i)
		}
	}
}

// acceptTunnels stands in for a gateway, and returns its address. It reports the [tunnel.ReceivedHeader] of each tunnel, and
// then acts as an echo program.
func acceptTunnels(t *testing.T, g *gateway, received chan<- string) string {
	l, err := net.Listen("tcp", anyPort)
	ok(t, err)
	server := &http.Server{TLSConfig: &tls.Config{Certificates: xdsserver.Showing(g.svid).Certificates}}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect {
			return
		}
		received <- r.Header.Get(tunnel.ReceivedHeader)
		_, _ = w.Write([]byte("hello\nfirst\n"))
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	t.Cleanup(func() { _ = server.Close() })
	go server.ServeTLS(l, "", "")
	return l.Addr().String()
}
