package federation

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"

	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/internal/addresses"
	"github.com/federator/federator/internal/host/interfaces"
)

// The default ports of a replica.
const (
	peerPort   = "7443"
	gossipPort = "7946"
)

// locate chooses the addresses of a new replica that were not passed. It records the reasons for the
// operator, because advertised addresses are rarely reviewed later.
func (p *Place) locate(look func() (interfaces.Machine, error)) {
	host, why := "", "as given"
	for _, given := range []string{p.PeerAddress, p.GossipAddress} { // an address that was passed supplies the host for the other one
		if host == "" {
			host, _, _ = net.SplitHostPort(given)
		}
	}
	if host == "" && p.PeerAddress == "" {
		m, _ := look()
		choice := m.Choose(netip.Addr{})
		host, why = choice.String(), choice.Why
	}
	p.PeerAddress = cmp.Or(p.PeerAddress, net.JoinHostPort(host, peerPort))
	p.GossipAddress = cmp.Or(p.GossipAddress, net.JoinHostPort(host, gossipPort))
	p.why = why
}

// addresses describes the advertised addresses, and why they were chosen.
func (p *Place) addresses() string {
	text := fmt.Sprintf("%s (TCP) and %s (UDP): %s", p.PeerAddress, p.GossipAddress, p.why)
	if gossip.TCPOnly(p.GossipAddress) {
		text = fmt.Sprintf("%s (TCP, also for gossip): %s", p.PeerAddress, p.why)
	}
	host, _, _ := net.SplitHostPort(p.PeerAddress)
	ctx, cancel := context.WithTimeout(context.Background(), addresses.LookupTimeout)
	defer cancel()
	if ip, err := netip.ParseAddr(host); err == nil {
		if ip.Unmap().IsLoopback() {
			text += "; replicas on other machines cannot reach a loopback address"
		}
		return text
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	switch {
	case err != nil:
		return text + "; this machine cannot look up that name; make sure that the other replicas can"
	case len(ips) > 0 && addresses.ResolvesToLoopback(host, ips[0]):
		return text + "; on this machine that name resolves to " + ips[0].Unmap().String() + "; make sure that it resolves to this machine for the other replicas"
	}
	return text
}
