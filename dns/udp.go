package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/internal/wait"
)

// openUDP opens n sockets that share a port. It first checks that the port is free, because sharing it with another server
// would silently send some of the queries there.
func openUDP(ctx context.Context, a netip.AddrPort, n int) ([]*udpSocket, error) {
	var plain net.ListenConfig
	probe, err := plain.ListenPacket(ctx, network("udp", a), hostPort(a))
	if err != nil {
		return nil, err
	}
	probe.Close()
	if !canSharePort {
		n = 1
	}
	lc := net.ListenConfig{Control: controlUDP(a.Addr().IsUnspecified())}
	var out []*udpSocket
	for range n {
		c, err := lc.ListenPacket(ctx, network("udp", a), hostPort(a))
		if err != nil {
			for _, u := range out {
				u.conn.Close()
			}
			return nil, err
		}
		u := &udpSocket{conn: c.(*net.UDPConn), local: a.Addr()}
		_ = u.conn.SetReadBuffer(readBuffer) // the default size works too
		out = append(out, u)
	}
	return out, nil
}

// udpSocket is one socket and its address. If that is a wildcard, the source address of each response is taken from its
// query.
type udpSocket struct {
	conn  *net.UDPConn
	local netip.Addr
}

// laterFunc answers a query that has to wait. control is the control message that selects the response's source address.
type laterFunc func(packet []byte, p peer, to netip.AddrPort, control []byte)

// serve answers queries until the socket closes.
func (u *udpSocket) serve(ctx context.Context, w *worker) error {
	r, err := newUDPReader(u, w)
	if err != nil {
		return err
	}
	r.later = func(packet []byte, p peer, to netip.AddrPort, control []byte) {
		control = slices.Clone(control)
		w.s.answerLater(ctx, &w.s.waiting.routines, packet, p, func(response []byte) {
			_, _, _ = u.conn.WriteMsgUDPAddrPort(response, control, to) // if this fails, the client retries
		})
	}
	for {
		switch err := r.exchange(); {
		case errors.Is(err, net.ErrClosed):
			return err
		case err != nil:
			w.s.log.Debug("DNS cannot read a packet", "error", err)
			wait.For(ctx, time.Millisecond)
		}
	}
}

// answerTimed calls [worker.answer]. In each second it times the first sampleEvery calls, and then one in sampleEvery.
func (w *worker) answerTimed(packet []byte, p peer, out []byte) []byte {
	if second := w.s.second.Load(); w.second != second {
		w.second = second
		w.packets, w.unusual = 0, 0 // unusual counts the messages for the slow parser, which are limited per second
	}
	w.packets++
	if w.packets > sampleEvery && w.packets%sampleEvery != 0 {
		return w.answer(packet, p, out)
	}
	start := w.s.clock()
	out = w.answer(packet, p, out)
	w.stats.time(w.s.clock().Sub(start))
	return out
}
