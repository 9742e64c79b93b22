// Package virtualnet is a network of TCP and UDP sockets in memory, for tests that run in a testing/synctest bubble.
//
// A datagram that the filter drops is lost. A TCP segment that it drops holds up its connection until a later filter lets it
// pass, as retransmission would. Bandwidth and socket buffers are unlimited.
package virtualnet

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// Packet describes a datagram or a TCP segment to a filter.
type Packet struct {
	From, To netip.Addr
	UDP      bool
	// Size is that of the payload. One write to a connection is one segment.
	Size int
}

// Network connects hosts. It is safe for concurrent use.
type Network struct {
	delay func(from, to netip.Addr) time.Duration

	mu        sync.Mutex
	drops     func(Packet) bool
	observe   func(Packet, []byte)
	listeners map[netip.AddrPort]*listener
	datagrams map[netip.AddrPort]*packetConn
	stalled   map[*conn]bool // connections whose next segment was dropped
	lastPort  uint16
}

// New returns a network that drops nothing, with the given one-way delays.
func New(delay func(from, to netip.Addr) time.Duration) *Network {
	return &Network{
		delay:     delay,
		drops:     func(Packet) bool { return false },
		observe:   func(Packet, []byte) {},
		listeners: map[netip.AddrPort]*listener{},
		datagrams: map[netip.AddrPort]*packetConn{},
		stalled:   map[*conn]bool{},
	}
}

// SetFilter replaces the function that decides which packets are dropped. It must not call the network.
func (n *Network) SetFilter(drops func(Packet) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.drops = drops
	for c := range n.stalled {
		c.transmit()
	}
}

// Observe sets a function that sees each packet that is not dropped, when it is sent. It must not call the network.
func (n *Network) Observe(observe func(p Packet, payload []byte)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.observe = observe
}

// passes reports whether the filter lets a payload through. The caller holds the lock.
func (n *Network) passes(from, to netip.Addr, udp bool, payload []byte) bool {
	p := Packet{From: from, To: to, UDP: udp, Size: len(payload)}
	if n.drops(p) {
		return false
	}
	n.observe(p, payload)
	return true
}

// Host is one process at an address. It implements sockets.Network.
type Host struct {
	network *Network
	addr    netip.Addr
	killed  bool
	sockets map[socket]bool
}

// socket is anything that a host closes when it is killed. The caller holds the network's lock.
type socket interface{ shut() }

// Host returns a new process at an address.
func (n *Network) Host(addr netip.Addr) *Host {
	return &Host{network: n, addr: addr, sockets: map[socket]bool{}}
}

// Kill closes all sockets of the host, as the kernel does for a process that has crashed. The host can open no more.
func (h *Host) Kill() {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	h.killed = true
	for s := range h.sockets {
		s.shut()
	}
}

var errKilled = errors.New("the process was killed")

// bindable returns the address for a new socket of the host.
func (h *Host) bindable(address string, used func(netip.AddrPort) bool) (netip.AddrPort, error) {
	at, err := netip.ParseAddrPort(address)
	switch {
	case err != nil:
		return at, err
	case h.killed:
		return at, errKilled
	case at.Addr() != h.addr:
		return at, syscall.EADDRNOTAVAIL
	case used(at):
		return at, syscall.EADDRINUSE
	}
	return at, nil
}

// inbox holds what is on its way to a socket, in the order of arrival.
type inbox[T any] struct {
	changed  *sync.Cond // on the network's lock
	items    []arrival[T]
	deadline time.Time
	closed   bool
	timer    *time.Timer
}

type arrival[T any] struct {
	at   time.Time
	item T
}

func newInbox[T any](n *Network) inbox[T] { return inbox[T]{changed: sync.NewCond(&n.mu)} }

func (in *inbox[T]) put(item T, delay time.Duration) {
	if in.closed {
		return
	}
	at := time.Now().Add(delay)
	i := len(in.items)
	in.items = append(in.items, arrival[T]{})
	for ; i > 0 && in.items[i-1].at.After(at); i-- {
		in.items[i] = in.items[i-1]
	}
	in.items[i] = arrival[T]{at, item}
	if i == 0 {
		in.changed.Broadcast()
	}
}

// await waits until the first item has arrived, and returns it without removing it.
func (in *inbox[T]) await() (*T, error) {
	for {
		now, wake := time.Now(), in.deadline
		switch {
		case in.closed:
			return nil, net.ErrClosed
		case !wake.IsZero() && !now.Before(wake):
			return nil, os.ErrDeadlineExceeded
		case len(in.items) == 0:
		case !now.Before(in.items[0].at):
			return &in.items[0].item, nil
		case wake.IsZero() || in.items[0].at.Before(wake):
			wake = in.items[0].at
		}
		in.sleep(wake)
	}
}

// sleep waits for a change of the inbox, and at most until the given time unless that is zero.
func (in *inbox[T]) sleep(until time.Time) {
	switch {
	case until.IsZero():
	case in.timer == nil:
		in.timer = time.AfterFunc(time.Until(until), func() {
			in.changed.L.Lock()
			defer in.changed.L.Unlock()
			in.changed.Broadcast()
		})
	default:
		in.timer.Reset(time.Until(until))
	}
	in.changed.Wait()
}

func (in *inbox[T]) pop() {
	in.items[0] = arrival[T]{}
	in.items = in.items[1:]
}

func (in *inbox[T]) close() {
	in.closed, in.items = true, nil
	if in.timer != nil {
		in.timer.Stop()
	}
	in.changed.Broadcast()
}

// SetReadDeadline implements net.Conn and net.PacketConn.
func (in *inbox[T]) SetReadDeadline(t time.Time) error {
	in.changed.L.Lock()
	defer in.changed.L.Unlock()
	in.deadline = t
	in.changed.Broadcast()
	return nil
}

// SetDeadline is SetReadDeadline, because writes never wait.
func (in *inbox[T]) SetDeadline(t time.Time) error { return in.SetReadDeadline(t) }

// SetWriteDeadline does nothing, because writes never wait.
func (in *inbox[T]) SetWriteDeadline(time.Time) error { return nil }

func (h *Host) close(s socket) error {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	s.shut()
	return nil
}
