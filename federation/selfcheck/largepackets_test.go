package selfcheck

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/host/sockets"
)

// path leads to a TLS server, and loses every write above its limit.
type path struct {
	sockets.Network
	t       *testing.T
	limit   atomic.Int64
	refuses bool
}

func (p *path) DialContext(context.Context, string, string) (net.Conn, error) {
	if p.refuses {
		return nil, errors.New("connection refused")
	}
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		// The peer port logs every other error as a warning.
		if err := tls.Server(far, &tls.Config{}).Handshake(); !errors.Is(err, io.EOF) {
			p.t.Errorf("the server took the probe for: %v", err)
		}
	}()
	return lossyConn{near, int(p.limit.Load())}, nil
}

type lossyConn struct {
	net.Conn
	limit int
}

func (c lossyConn) Write(b []byte) (int, error) {
	if len(b) > c.limit {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestLargePacketDetector(t *testing.T) {
	for _, tt := range []struct {
		name    string
		limit   int64
		refuses bool
		found   int
	}{
		{"a tunnel", 1300, false, 1},
		{"jumbo frames on an ordinary path", 1500, false, 1},
		{"a path that works", 1 << 20, false, 0},
		{"a path that drops all data", 0, false, 0},
		{"a closed port", 1300, true, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := &path{t: t, refuses: tt.refuses}
				p.limit.Store(tt.limit)
				d := &LargePacketDetector{Suspects: func() []catalog.Replica { return []catalog.Replica{{Region: "east", Name: "a"}} }}
				go func() { _ = d.run(sockets.With(t.Context(), p)) }()
				time.Sleep(15 * time.Second)
				if got := d.snapshot().(LargePackets).Replicas; len(got) != tt.found {
					t.Errorf("found %v", got)
				}
				p.limit.Store(1 << 20)
				time.Sleep(10 * time.Second)
				if got := d.snapshot().(LargePackets).Replicas; len(got) != 0 {
					t.Errorf("after the repair, found %v", got)
				}
			})
		})
	}
}
