package replica

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"

	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/internal/host/interfaces"
)

// The default ports of a replica.
const (
	peerPort   = "7443"
	gossipPort = "7946"
)

// locate fills in the peer and gossip addresses that were not passed to init or join. It records in p.why how it chose the
// host, so that the command can print the reason, and the operator notices a wrong choice.
func (p *Place) locate(listInterfaces func() (interfaces.Machine, error)) {
	host, why := "", "as given"
	for _, passed := range []string{p.PeerAddress, p.GossipAddress} { // an address that was passed supplies the host for the other one
		if host == "" {
			host, _, _ = net.SplitHostPort(passed)
		}
	}
	if host == "" && p.PeerAddress == "" {
		machine, _ := listInterfaces()
		choice := machine.Choose(netip.Addr{})
		host, why = choice.String(), choice.Why
	}
	p.PeerAddress = cmp.Or(p.PeerAddress, net.JoinHostPort(host, peerPort))
	p.GossipAddress = cmp.Or(p.GossipAddress, net.JoinHostPort(host, gossipPort))
	p.why = why
}

// addresses describes the advertised addresses, and why they were chosen. It adds a warning if they look unreachable.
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
