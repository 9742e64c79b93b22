//go:build e2e

package xds

import (
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
)

// The remote gateway announces a sidecar's handshake only if the tunnel's request says that the caller has spoken.
func TestATunnelSaysThatItsCallerHasSpoken(t *testing.T) {
	t.Parallel()
	const connections = 200
	n := newNetworks(t)
	west, east := newGateway(t, n.west, "w"), newGateway(t, n.east, "e")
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

	dialer := net.Dialer{Control: holdBackTheAck}
	late, silent := 0, 0
	for range connections {
		began := time.Now()
		conn, err := dialer.Dial("tcp", lane.String())
		must.OK(t, err)
		defer conn.Close()
		_, err = conn.Write([]byte("hello"))
		must.OK(t, err)
		if time.Since(began) > ackDelay/2 {
			late++
		}
		time.Sleep(300 * time.Microsecond) // so that the connections arrive in many turns of Envoy's event loop
	}
	for i := range connections {
		select {
		case found := <-received:
			if found != "5" {
				silent++
			}
		case <-time.After(patience):
			t.Fatalf("expected %d tunnels, found %d", connections, i)
		}
	}
	if silent > late {
		t.Errorf("expected %s to be 5 except for %d late callers, found another value in %d tunnels", tunnel.ReceivedHeader, late, silent)
	}
}

// ackDelay is how long Linux waits for data to send with the last packet of a handshake, after holdBackTheAck.
const ackDelay = 200 * time.Millisecond

// holdBackTheAck makes the first bytes arrive together with the connection, as those of a sidecar do.
func holdBackTheAck(_, _ string, raw syscall.RawConn) error {
	var setErr error
	err := raw.Control(func(fd uintptr) {
		setErr = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_DEFER_ACCEPT, 1)
	})
	return errors.Join(err, setErr)
}

// acceptTunnels stands in for a gateway, and returns its address. It reports the [tunnel.ReceivedHeader] of each tunnel, and
// then acts as an echo program.
func acceptTunnels(t *testing.T, g *gateway, received chan<- string) string {
	l, err := net.Listen("tcp", anyPort)
	must.OK(t, err)
	server := &http.Server{TLSConfig: &tls.Config{Certificates: xdsserver.Showing(g.svid).Certificates}}
	server.ErrorLog = log.New(io.Discard, "", 0)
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
