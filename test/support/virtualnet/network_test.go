package virtualnet

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/test/support/must"
)

const oneWay = 30 * time.Millisecond

func twoHosts() (n *Network, a, b *Host) {
	n = New(func(_, _ netip.Addr) time.Duration { return oneWay })
	return n, n.Host(netip.MustParseAddr("127.0.0.1")), n.Host(netip.MustParseAddr("127.0.0.2"))
}

func TestConnectionStallsBehindADroppedSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, a, b := twoHosts()
		l := must.Get(b.Listen("tcp", "127.0.0.2:80"))
		client := must.Get(a.DialContext(t.Context(), "tcp", "127.0.0.2:80"))
		server := must.Get(l.Accept())
		n.SetFilter(func(p Packet) bool { return p.Size > 3 })
		for _, text := range []string{"a", "large", "b"} {
			must.Get(io.WriteString(client, text))
		}
		a.Kill()

		_ = server.SetDeadline(time.Now().Add(time.Minute))
		if got, err := io.ReadAll(server); string(got) != "a" || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("during the fault: read %q, %v; want a, and a timeout", got, err)
		}
		_ = server.SetDeadline(time.Time{})
		n.SetFilter(func(Packet) bool { return false })
		healed := time.Now()
		if got, err := io.ReadAll(server); string(got) != "largeb" || err != nil || time.Since(healed) != oneWay {
			t.Errorf("after the fault: read %q, %v in %s; want the rest and the end in %s", got, err, time.Since(healed), oneWay)
		}
	})
}

func TestDialNeedsAListenerAndBothDirections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, a, b := twoHosts()
		if _, err := a.DialContext(t.Context(), "tcp", "127.0.0.2:80"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("without a listener: %v", err)
		}
		must.Get(b.Listen("tcp", "127.0.0.2:80"))
		n.SetFilter(func(p Packet) bool { return p.From == b.addr })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := a.DialContext(ctx, "tcp", "127.0.0.2:80"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without a return path: %v", err)
		}
	})
}

func TestDroppedDatagramIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, a, b := twoHosts()
		from, to := must.Get(a.ListenPacket("udp", "127.0.0.1:53")), must.Get(b.ListenPacket("udp", "127.0.0.2:53"))
		n.SetFilter(func(p Packet) bool { return p.UDP })
		must.Get(from.WriteTo([]byte("first"), to.LocalAddr()))
		n.SetFilter(func(Packet) bool { return false })
		must.Get(from.WriteTo([]byte("second"), to.LocalAddr()))

		buffer := make([]byte, 10)
		size, sender, err := to.ReadFrom(buffer)
		if err != nil || string(buffer[:size]) != "second" || sender.(*net.UDPAddr).String() != "127.0.0.1:53" {
			t.Errorf("read %q from %v, %v; want second from 127.0.0.1:53", buffer[:size], sender, err)
		}
	})
}
