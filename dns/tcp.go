package dns

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/internal/wait"
)

const (
	tcpIdleTimeout  = 10 * time.Second // how long a connection may wait for its next query (RFC 7766 6.2.3)
	tcpWriteTimeout = 5 * time.Second
	maxConns        = 1024
	maxPerClient    = 64
	maxPipelined    = 10_000 // queries on one connection
)

// conns counts TCP connections, in total and for each client.
type conns struct {
	open    atomic.Int64
	refused atomic.Uint64
	mu      sync.Mutex
	clients map[netip.Addr]int
}

func (c *conns) add(a netip.Addr) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open.Load() >= maxConns || c.clients[a] >= maxPerClient {
		c.refused.Add(1)
		return false
	}
	if c.clients == nil {
		c.clients = map[netip.Addr]int{}
	}
	c.clients[a]++
	c.open.Add(1)
	return true
}

func (c *conns) remove(a netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open.Add(-1)
	c.clients[a]--
	if c.clients[a] == 0 {
		delete(c.clients, a)
	}
}

// serveTCP serves connections until the listener closes, and returns when the last one has ended. Canceling ctx closes the connections.
func (s *Server) serveTCP(ctx context.Context, l net.Listener) error {
	var serving sync.WaitGroup
	defer serving.Wait()
	for {
		c, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return err
		}
		if err != nil { // such as too many open files
			s.log.Warn("DNS cannot accept a connection", "error", err)
			wait.For(ctx, 100*time.Millisecond)
			continue
		}
		p := tcpPeer(c.RemoteAddr(), c.LocalAddr())
		if !s.conns.add(p.from) {
			c.Close()
			continue
		}
		serving.Go(func() {
			defer s.conns.remove(p.from)
			defer c.Close()
			defer context.AfterFunc(ctx, func() { c.Close() })()
			s.serveConn(ctx, c, p)
		})
	}
}

// serveConn answers the queries of a connection in order, except that others overtake one that has to wait (RFC 7766 6.2.1.1).
func (s *Server) serveConn(ctx context.Context, c net.Conn, p peer) {
	var later sync.WaitGroup
	defer later.Wait()
	var sending sync.Mutex
	send := func(response []byte) {
		sending.Lock()
		defer sending.Unlock()
		c.SetWriteDeadline(time.Now().Add(tcpWriteTimeout))
		if _, err := (&mdns.Conn{Conn: c}).Write(response); err != nil {
			c.Close()
		}
	}
	for range maxPipelined {
		c.SetReadDeadline(time.Now().Add(tcpIdleTimeout))
		var length uint16
		if err := binary.Read(c, binary.BigEndian, &length); err != nil || length > maxQueryBytes {
			return
		}
		packet := make([]byte, length)
		if _, err := io.ReadFull(c, packet); err != nil {
			return
		}
		w := s.newWorker(s.sharedStats)
		switch response := w.answer(packet, p, make([]byte, 0, minUDP)); {
		case w.doubt != nil:
			s.answerLater(ctx, &later, packet, p, send)
		case len(response) == 0: // the message is not a query
			return
		default:
			send(response)
		}
	}
}

func tcpPeer(remote, local net.Addr) peer {
	return peer{from: addrOf(remote), local: addrOf(local), tcp: true}
}

func addrOf(a net.Addr) netip.Addr {
	t, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	return t.AddrPort().Addr().Unmap().WithZone("")
}
