package virtualnet

import (
	"bytes"
	"net"
	"net/netip"
)

type datagram struct {
	from    netip.AddrPort
	payload []byte
}

type packetConn struct {
	inbox[datagram]
	host  *Host
	local netip.AddrPort
}

// ListenPacket opens a UDP socket.
func (h *Host) ListenPacket(_, address string) (net.PacketConn, error) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	at, err := h.bindable(address, func(at netip.AddrPort) bool { return n.datagrams[at] != nil })
	if err != nil {
		return nil, err
	}
	p := &packetConn{inbox: newInbox[datagram](n), host: h, local: at}
	n.datagrams[at] = p
	h.sockets[p] = true
	return p, nil
}

func (p *packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	p.host.network.mu.Lock()
	defer p.host.network.mu.Unlock()
	d, err := p.await()
	if err != nil {
		return 0, nil, err
	}
	defer p.pop()
	return copy(b, d.payload), net.UDPAddrFromAddrPort(d.from), nil
}

func (p *packetConn) WriteTo(b []byte, addr net.Addr) (int, error) {
	n, to := p.host.network, addr.(*net.UDPAddr).AddrPort()
	to = netip.AddrPortFrom(to.Addr().Unmap(), to.Port())
	n.mu.Lock()
	defer n.mu.Unlock()
	if p.closed {
		return 0, net.ErrClosed
	}
	if peer := n.datagrams[to]; peer != nil && n.passes(p.host.addr, to.Addr(), true, b) {
		peer.put(datagram{p.local, bytes.Clone(b)}, n.delay(p.host.addr, to.Addr()))
	}
	return len(b), nil
}

func (p *packetConn) shut() {
	if !p.closed {
		p.close()
		delete(p.host.network.datagrams, p.local)
		delete(p.host.sockets, p)
	}
}

func (p *packetConn) Close() error        { return p.host.close(p) }
func (p *packetConn) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(p.local) }
