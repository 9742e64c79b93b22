//go:build e2e

package xds

import (
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

// congestedLink passes connections to a gateway. It stops reading each connection on which it has
// passed a download of 1 MiB, like a link that is too slow for it.
type congestedLink struct {
	to        *gateway
	congested chan struct{}
	once      sync.Once
	cut       chan struct{} // closing it ends all connections with a FIN, as a load balancer or a killed gateway does
}

func (l *congestedLink) forward(in *net.TCPConn) {
	out, err := net.Dial("tcp", l.to.port(catalog.GatewayTunnelPort).String())
	if err != nil {
		return
	}
	defer out.Close()
	uploaded := make(chan struct{})
	go func() {
		defer close(uploaded)
		_, _ = io.Copy(out, in)
	}()
	go func() {
		if _, err := io.CopyN(in, out, 1<<20); err != nil {
			_ = in.Close()
			return
		}
		l.once.Do(func() { close(l.congested) })
	}()
	select {
	case <-l.cut:
	case <-uploaded:
	}
}

func TestTunnelsAreIndependentAndDoNotHideACutPath(t *testing.T) {
	t.Parallel()
	n := newNetworks(t)
	west, east := newGateway(t, n.west, "w"), newGateway(t, n.east, "e")
	link := &congestedLink{to: east, congested: make(chan struct{}), cut: make(chan struct{})}
	l, err := net.Listen("tcp", anyPort)
	must.OK(t, err)
	defer l.Close()
	go serveConnections(l, link.forward)
	east.Advertise = []string{l.Addr().String()}
	serverSaw := make(chan error, 1)
	echo := echoSet(t, "shop/echo", "hello")
	files := tcpService(t, "shop/files", func(conn *net.TCPConn) { _, _ = conn.Write(make([]byte, 4<<20)) })
	sink := tcpService(t, "shop/sink", func(conn *net.TCPConn) {
		_, err := io.Copy(conn, io.MultiReader(strings.NewReader("hello\n"), conn))
		serverSaw <- err
	})
	n.export(echo, files, sink)
	lanes := n.openLanes(1, echo, files, sink)
	n.start(west, east)
	before := awaitSession(t, west.port(lanes[0]), "")
	upload, err := openSession(t, west.port(lanes[2]), "")
	must.OK(t, err)

	download, err := net.Dial("tcp", west.port(lanes[1]).String())
	must.OK(t, err)
	defer download.Close()
	select {
	case <-link.congested:
	case <-time.After(patience):
		t.Fatal("expected the download to start")
	}
	during, err := openSession(t, west.port(lanes[0]), "")
	if err = errors.Join(err, before.roundTrip(), during.roundTrip()); err != nil {
		t.Fatalf("expected other connections to work during a download, found %v", err)
	}

	close(link.cut)
	if _, err := io.Copy(io.Discard, upload); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("expected the client to get a reset when the path is cut, found %v", err)
	}
	if err := <-serverSaw; !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("expected the server to get a reset when the path is cut, found %v", err)
	}
}
