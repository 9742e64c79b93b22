package rawio

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/federator/federator/test/support/must"
)

func TestRawCallsExchangePacketsWithAnOrdinarySocket(t *testing.T) {
	for name, c := range map[string]struct{ raw, ordinary string }{
		"IPv4":       {raw: "127.0.0.1:0", ordinary: "127.0.0.1:0"},
		"IPv6":       {raw: "[::1]:0", ordinary: "[::1]:0"},
		"dual stack": {raw: ":0", ordinary: "127.0.0.1:0"},
	} {
		t.Run(name, func(t *testing.T) {
			listen := func(address string) net.PacketConn {
				conn, err := net.ListenPacket("udp", address)
				if err != nil {
					t.Skip(err)
				}
				t.Cleanup(func() { conn.Close() })
				must.OK(t, conn.SetDeadline(time.Now().Add(time.Minute)))
				return conn
			}
			raw := PacketConn(listen(c.raw))
			ordinary := listen(c.ordinary)
			_, err := raw.WriteTo([]byte("ping"), ordinary.LocalAddr())
			must.OK(t, err)
			b := make([]byte, 16)
			n, from, err := ordinary.ReadFrom(b)
			must.OK(t, err)
			_, err = ordinary.WriteTo(append(b[:n], "-pong"...), from)
			must.OK(t, err)
			clear(b)
			n, from, err = raw.ReadFrom(b)
			must.OK(t, err)
			if string(b[:n]) != "ping-pong" || from.String() != ordinary.LocalAddr().String() {
				t.Errorf("expected ping-pong from %v, found %q from %v", ordinary.LocalAddr(), b[:n], from)
			}
			go raw.Close()
			if _, _, err := raw.ReadFrom(b); !errors.Is(err, net.ErrClosed) {
				t.Errorf("expected closing to end a read, found %v", err)
			}
		})
	}
}
