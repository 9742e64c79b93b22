package virtualnet

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/federator/federator/internal/wait"
)

// synInterval is how often a dialer repeats a SYN that gets no answer.
const synInterval = time.Second

type listener struct {
	inbox[*conn]
	host  *Host
	local netip.AddrPort
}

// Listen opens a TCP listener.
func (h *Host) Listen(_, address string) (net.Listener, error) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	at, err := h.bindable(address, func(at netip.AddrPort) bool { return n.listeners[at] != nil })
	if err != nil {
		return nil, err
	}
	l := &listener{inbox: newInbox[*conn](n), host: h, local: at}
	n.listeners[at] = l
	h.sockets[l] = true
	return l, nil
}

func (l *listener) Accept() (net.Conn, error) {
	l.host.network.mu.Lock()
	defer l.host.network.mu.Unlock()
	c, err := l.await()
	if err != nil {
		return nil, err
	}
	defer l.pop()
	return *c, nil
}

func (l *listener) shut() {
	if l.closed {
		return
	}
	for _, waiting := range l.items {
		waiting.item.shut()
	}
	l.close()
	delete(l.host.network.listeners, l.local)
	delete(l.host.sockets, l)
}

func (l *listener) Close() error   { return l.host.close(l) }
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.local) }

// DialContext opens a TCP connection. That takes one round trip, and needs both directions of the path.
func (h *Host) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	n := h.network
	for pause := n.delay(h.addr, to.Addr()) + n.delay(to.Addr(), h.addr); wait.For(ctx, pause); pause = synInterval {
		if c, err := h.connect(to); err != nil {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: err}
		} else if c != nil {
			return c, nil
		}
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: ctx.Err()}
}

// connect returns neither a connection nor an error if the handshake is dropped.
func (h *Host) connect(to netip.AddrPort) (*conn, error) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[to]
	switch {
	case h.killed:
		return nil, errKilled
	case n.drops(Packet{From: h.addr, To: to.Addr()}) || n.drops(Packet{From: to.Addr(), To: h.addr}):
		return nil, nil
	case l == nil:
		return nil, syscall.ECONNREFUSED
	}
	n.lastPort++
	client := h.newConn(netip.AddrPortFrom(h.addr, 32768+n.lastPort%32768))
	server := l.host.newConn(to)
	client.peer, server.peer = server, client
	l.put(server, 0)
	return client, nil
}

// conn is one end of a connection. A nil segment is the FIN.
type conn struct {
	inbox[[]byte]
	host   *Host
	local  netip.AddrPort
	peer   *conn
	unsent [][]byte
}

func (h *Host) newConn(local netip.AddrPort) *conn {
	c := &conn{inbox: newInbox[[]byte](h.network), host: h, local: local}
	h.sockets[c] = true
	return c
}

func (c *conn) Read(b []byte) (int, error) {
	c.host.network.mu.Lock()
	defer c.host.network.mu.Unlock()
	segment, err := c.await()
	if err != nil {
		return 0, err
	}
	if *segment == nil {
		return 0, io.EOF
	}
	n := copy(b, *segment)
	if *segment = (*segment)[n:]; len(*segment) == 0 {
		c.pop()
	}
	return n, nil
}

func (c *conn) Write(b []byte) (int, error) {
	c.host.network.mu.Lock()
	defer c.host.network.mu.Unlock()
	if c.closed {
		return 0, net.ErrClosed
	}
	if len(b) > 0 {
		c.unsent = append(c.unsent, bytes.Clone(b))
		c.transmit()
	}
	return len(b), nil
}

// transmit sends the waiting segments, up to the first one that is dropped.
func (c *conn) transmit() {
	n, from, to := c.host.network, c.host.addr, c.peer.host.addr
	for len(c.unsent) > 0 {
		if !n.passes(from, to, false, c.unsent[0]) {
			n.stalled[c] = true
			return
		}
		c.peer.put(c.unsent[0], n.delay(from, to))
		c.unsent = c.unsent[1:]
	}
	delete(n.stalled, c)
}

func (c *conn) shut() {
	if !c.closed {
		c.close()
		delete(c.host.sockets, c)
		c.unsent = append(c.unsent, nil)
		c.transmit()
	}
}

func (c *conn) Close() error         { return c.host.close(c) }
func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.peer.local) }
