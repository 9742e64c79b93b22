package simulation

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/federator/federator/peering/replication"
)

// class is a kind of traffic that is counted separately.
type class int

const (
	heartbeats     class = iota // UDP packets of failure detection
	gossipPackets               // UDP packets of memberlist: its probes, and health changes
	gossipStreams               // writes to TCP streams: member lists and digests
	keepalives                  // heartbeats on replication streams
	records                     // all other messages on replication streams
	toStoppedHosts              // UDP packets to a stopped replica, which are also in another class
	classes
)

// The bytes that the layers below add to a message: IPv4 and UDP; IPv4, TCP and TLS; and in addition
// HTTP/2 and gRPC. Acknowledgements and handshakes are not counted.
const (
	udpOverhead  = 20 + 8
	tlsOverhead  = 20 + 32 + 22
	grpcOverhead = tlsOverhead + 9 + 5
)

// network connects hosts, which are numbered. It loses nothing between running hosts.
type network struct {
	hosts           []*host
	messages, bytes [classes]atomic.Int64
}

// host is the machine of one replica.
type host struct {
	network *network
	index   int
	packets *queue[packet]
	accepts *queue[net.Conn]
	server  atomic.Pointer[replication.Server]
	// stopped is set when the machine has failed. It then sends nothing, not even the end of a connection.
	stopped atomic.Bool
}

func newNetwork(hosts int) *network {
	n := &network{}
	for i := range hosts {
		n.hosts = append(n.hosts, &host{network: n, index: i, packets: newQueue[packet](), accepts: newQueue[net.Conn]()})
	}
	return n
}

func (n *network) count(c class, size int) {
	n.messages[c].Add(1)
	n.bytes[c].Add(int64(size))
}

func (n *network) hostAt(a netip.AddrPort) *host { return n.hosts[a.Addr().As4()[3]] }

// address is in a range that is reserved for documentation. No socket is ever opened for it.
func (h *host) address() netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(h.index)}), 7946)
}

// delayTo returns the one-way delay, 10 to 100 ms.
func (h *host) delayTo(other *host) time.Duration {
	return time.Duration(1+(h.index+other.index)*7%10) * 10 * time.Millisecond
}

type packet struct {
	from    *host
	payload []byte
}

// socket is the UDP socket of a host. The methods of the embedded nil interface are not used.
type socket struct {
	net.PacketConn
	*host
}

func (s socket) ReadFrom(b []byte) (int, net.Addr, error) {
	p, err := s.packets.receive(time.Time{}, nil)
	if err != nil {
		return 0, nil, net.ErrClosed
	}
	return copy(b, p.payload), net.UDPAddrFromAddrPort(p.from.address()), nil
}

func (s socket) WriteTo(b []byte, address net.Addr) (int, error) {
	if s.stopped.Load() {
		return len(b), nil
	}
	const heartbeatPacket = 0x02
	kind, to := gossipPackets, s.network.hostAt(address.(*net.UDPAddr).AddrPort())
	if b[0] == heartbeatPacket {
		kind = heartbeats
	}
	s.network.count(kind, len(b)+udpOverhead)
	if to.stopped.Load() {
		s.network.count(toStoppedHosts, len(b)+udpOverhead)
	} else if to.server.Load() != nil {
		to.packets.send(packet{s.host, bytes.Clone(b)}, s.delayTo(to))
	}
	return len(b), nil
}

func (s socket) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(s.address()) }

func (s socket) Close() error { s.packets.close(); return nil }

// listener accepts the connections in a queue.
type listener struct{ accepts *queue[net.Conn] }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.accepts.receive(time.Time{}, nil)
	if err != nil {
		return nil, net.ErrClosed
	}
	return c, nil
}

func (l listener) Close() error { l.accepts.close(); return nil }

func (listener) Addr() net.Addr { return &net.TCPAddr{} }

// handshake takes the two round trips of TCP and TLS. A host that does not run never answers.
func (h *host) handshake(ctx context.Context, address string) (*host, error) {
	to := h.network.hostAt(netip.MustParseAddrPort(address))
	select {
	case <-time.After(4 * h.delayTo(to)):
		if !h.stopped.Load() && !to.stopped.Load() && to.server.Load() != nil {
			return to, nil
		}
	case <-ctx.Done():
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

// dialGossip opens a stream to the gossip of another host.
func (h *host) dialGossip(ctx context.Context, address string) (net.Conn, error) {
	to, err := h.handshake(ctx, address)
	if err != nil {
		return nil, err
	}
	there, back := newQueue[[]byte](), newQueue[[]byte]()
	if !to.accepts.send(&conn{from: to, to: h, in: there, out: back}, 0) {
		return nil, net.ErrClosed
	}
	return &conn{from: h, to: to, in: back, out: there}, nil
}

// conn is one end of a TCP connection.
type conn struct {
	from, to *host
	in, out  *queue[[]byte]
	unread   []byte
	deadline atomic.Pointer[time.Time]
}

func (c *conn) Read(b []byte) (n int, err error) {
	if len(c.unread) == 0 {
		var deadline time.Time
		if set := c.deadline.Load(); set != nil {
			deadline = *set
		}
		if c.unread, err = c.in.receive(deadline, nil); err != nil {
			return 0, err
		}
	}
	n = copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *conn) Write(b []byte) (int, error) {
	if !c.from.stopped.Load() {
		c.from.network.count(gossipStreams, len(b)+tlsOverhead)
		c.out.send(bytes.Clone(b), c.from.delayTo(c.to))
	}
	return len(b), nil
}

func (c *conn) Close() error {
	c.in.close()
	if !c.from.stopped.Load() {
		c.out.close()
	}
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.from.address()) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.to.address()) }

func (c *conn) SetDeadline(t time.Time) error     { return c.SetReadDeadline(t) }
func (c *conn) SetReadDeadline(t time.Time) error { c.deadline.Store(&t); return nil }
func (c *conn) SetWriteDeadline(time.Time) error  { return nil }
