package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/federator/federator/internal/wait"
)

// The first byte of every packet and stream.
const (
	kindMemberlist = 0x01
	kindHeartbeat  = 0x02
	kindReliable   = 0x03 // streams only: fetches pending health changes
	kindTunnel     = 0x04 // streams only: carries packets where UDP is blocked
)

const (
	// maxPacket limits the payload of a UDP packet, so that with IPv6 and UDP headers it
	// fits the minimum MTU of 1,280 bytes. Tunnels such as WireGuard can drop larger packets
	// without notice.
	maxPacket = 1232
	// maxMemberlistPacket is memberlist's packet size. It leaves room for the kind (1 byte), the encryption, and two things that
	// memberlist does not count: its checksum (5), and the length of the first part of a compound packet (2).
	maxMemberlistPacket = maxPacket - 1 - sealOverhead - 5 - 2
	// packetQueue bounds the packets that wait for memberlist.
	packetQueue = 1024
	// preambleTimeout limits how long a stream may take to send its preamble.
	preambleTimeout = 5 * time.Second
	// maxStreams bounds the inbound streams that are open at once.
	maxStreams = 128
	readBuffer = 1 << 20
)

var errShutdown = errors.New("gossip is shut down")

// transport is a memberlist.NodeAwareTransport that encrypts packets. It also carries the heartbeats and the reliable messages.
type transport struct {
	conn        net.PacketConn
	listener    Listener
	dial        func(ctx context.Context, to memberlist.Address, address string) (net.Conn, error)
	resolve     func(memberlist.Address) (string, error) // returns a replica's TCP address
	udpAddress  func(memberlist.Address) string          // returns a replica's UDP address
	passes      func(netip.AddrPort) bool                // reports whether packets from or to an address are allowed now
	advertise   netip.AddrPort
	keyring     *Keyring
	domain      []byte
	tunnels     *tunnels
	onHeartbeat func(plain []byte, from netip.AddrPort, via *tunnel)
	servePull   func(net.Conn) // must return soon after the conn is closed
	serveTunnel func(net.Conn) // must return soon after the conn is closed
	log         *slog.Logger
	metrics     *metrics

	tunnelPasses func(NodeName) bool // like passes, for a tunnel, whose peer is known by name

	packets chan *memberlist.Packet
	streams chan net.Conn
	ctx     context.Context
	cancel  context.CancelFunc
	work    sync.WaitGroup

	mu   sync.Mutex
	open map[*stream]struct{}
}

var _ memberlist.NodeAwareTransport = (*transport)(nil)

// start begins to receive. It must be called once, before the first use. Streams are dialed on the network of ctx.
func (t *transport) start(ctx context.Context) {
	t.packets = make(chan *memberlist.Packet, packetQueue)
	t.streams = make(chan net.Conn)
	t.ctx, t.cancel = context.WithCancel(context.WithoutCancel(ctx))
	t.open = map[*stream]struct{}{}
	if c, ok := t.conn.(interface{ SetReadBuffer(int) error }); ok {
		if err := c.SetReadBuffer(readBuffer); err != nil {
			t.log.Warn("cannot enlarge the read buffer of the gossip socket", "error", err)
		}
	}
	t.work.Go(t.receive)
	t.work.Go(t.accept)
}

func (t *transport) receive() {
	buf := make([]byte, maxPacket+1)
	for {
		n, addr, err := t.conn.ReadFrom(buf)
		switch {
		case t.ctx.Err() != nil:
			return
		case err != nil:
			t.backOff(err)
		case n > maxPacket:
			t.metrics.drop(dropOversize)
		default:
			from, err := addrPort(addr)
			if err != nil {
				t.metrics.drop(dropUndecodable)
				continue
			}
			t.packet(buf[:n], from, nil)
		}
	}
}

// packet decrypts and dispatches one packet. via is the tunnel that carried it, or nil for UDP. It does not retain b.
func (t *transport) packet(b []byte, from netip.AddrPort, via *tunnel) {
	if len(b) == 0 {
		t.metrics.drop(dropUndecodable)
		return
	}
	if !t.admits(via, from) {
		t.metrics.drop(dropShut)
		return
	}
	kind := b[0]
	if kind != kindMemberlist && kind != kindHeartbeat {
		t.metrics.drop(dropUndecodable)
		return
	}
	plain, err := t.keyring.open(b[1:], t.additional(kind))
	switch {
	case errors.Is(err, errNoMatchingKey):
		t.metrics.drop(dropUndecryptable)
	case err != nil || len(plain) == 0:
		t.metrics.drop(dropUndecodable)
	case kind == kindHeartbeat:
		t.onHeartbeat(plain, from, via)
	case checkPacket(plain) != nil:
		t.metrics.drop(dropUndecodable)
	default:
		t.enqueue(&memberlist.Packet{Buf: plain, From: net.UDPAddrFromAddrPort(from), Timestamp: time.Now()})
	}
}

// admits reports whether a packet may pass now: through a tunnel, or over UDP from or to an address.
func (t *transport) admits(via *tunnel, address netip.AddrPort) bool {
	if via != nil {
		return t.tunnelPasses(via.peer.NodeName)
	}
	return t.passes(address)
}

func (t *transport) enqueue(p *memberlist.Packet) {
	select {
	case t.packets <- p:
	default:
		t.metrics.drop(dropOverflow)
	}
}

// additional returns the additional authenticated data of a packet, which binds it to the
// trust domain and to its kind.
func (t *transport) additional(kind byte) []byte {
	return append([]byte{kind}, t.domain...)
}

// send encrypts one packet and sends it to a replica over UDP, and also through the tunnel if
// there is one. On a lossy link the tunnel can be the slower path. Receivers ignore
// duplicates.
func (t *transport) send(kind byte, plain []byte, replica NodeName, to netip.AddrPort) error {
	err := t.sendVia(nil, kind, plain, to)
	if via := t.tunnels.to(replica); via != nil {
		err = t.sendVia(via, kind, plain, to)
	}
	return err
}

// sendVia seals one packet and sends it by a tunnel, or over UDP if that is nil.
func (t *transport) sendVia(via *tunnel, kind byte, plain []byte, to netip.AddrPort) error {
	if via == nil && t.tcpOnly(to) { // one of the two replicas is configured to use no UDP
		return nil
	}
	if !t.admits(via, to) {
		t.metrics.drop(dropShut)
		return nil // drop the packet silently, as a network would
	}
	b := make([]byte, 1, 1+sealOverhead+len(plain))
	b[0] = kind
	b = t.keyring.seal(b, plain, t.additional(kind))
	if len(b) > maxPacket {
		t.metrics.drop(dropOversize)
		return fmt.Errorf("gossip packet: expected at most %d bytes, found %d", maxPacket, len(b))
	}
	if via != nil {
		if !via.send(b) {
			t.metrics.drop(dropOverflow)
		}
		return nil
	}
	_, err := t.conn.WriteTo(b, net.UDPAddrFromAddrPort(to))
	return err
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.advertise.Addr().Unmap().AsSlice(), int(t.advertise.Port()), nil
}

// WriteTo implements memberlist.Transport.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *transport) WriteToAddress(b []byte, addr memberlist.Address) (time.Time, error) {
	at := t.udpAddress(addr)
	to, err := netip.ParseAddrPort(at)
	if err != nil {
		return time.Time{}, fmt.Errorf("gossip packet to %q: %w", at, err)
	}
	name, _ := parseNodeName(addr.Name) // an invalid name matches no tunnel
	err = t.send(kindMemberlist, b, name, to)
	return time.Now(), err
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements memberlist.Transport: it closes everything and waits.
func (t *transport) Shutdown() error {
	t.cancel()
	err := errors.Join(ignoreClosed(t.conn.Close()), ignoreClosed(t.listener.Close()))
	t.mu.Lock()
	open := slices.Collect(maps.Keys(t.open))
	t.mu.Unlock()
	for _, s := range open {
		s.Close()
	}
	t.work.Wait()
	return err
}

// backOff logs a socket error and waits briefly, so that a failing socket does not cause a busy loop.
func (t *transport) backOff(err error) {
	t.log.Debug("gossip socket", "error", err)
	wait.For(t.ctx, 10*time.Millisecond)
}

func addrPort(a net.Addr) (netip.AddrPort, error) {
	if u, ok := a.(*net.UDPAddr); ok {
		ap := u.AddrPort()
		return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port()), nil
	}
	return netip.ParseAddrPort(a.String())
}

func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}
