package sidecar

import (
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

func TestAtTheLimitTheOldestFormerPeersAreForgotten(t *testing.T) {
	peers := NewPeers(func(Peer, bool) {})
	name := catalog.ServiceName{Namespace: "shop", Name: "web"}
	all := func(*catalog.EndpointSet, Peer) bool { return true }
	now := time.Now()
	// comeAndGo lists some endpoints, withdraws them, and returns the port of the first.
	comeAndGo := func(address netip.Addr, n int) netip.AddrPort {
		first := netip.AddrPortFrom(address, 80)
		set := &catalog.EndpointSet{Ports: []catalog.Port{{Protocol: catalog.TCP, Number: 80}}}
		for range n {
			set.Endpoints = append(set.Endpoints, catalog.Endpoint{Address: address, Sidecar: "web"})
			address = address.Next()
		}
		now = now.Add(time.Second)
		peers.Set(name, []catalog.Backend{{Set: set}}, all, now)
		peers.Set(name, nil, all, now)
		return first
	}
	oldest := comeAndGo(netip.MustParseAddr("192.0.2.1"), 1)
	comeAndGo(netip.MustParseAddr("10.0.0.1"), maxFormerPeers-1)
	draining := comeAndGo(netip.MustParseAddr("192.0.2.2"), 1)
	if len(peers.At(draining)) != 1 || len(peers.At(oldest)) != 0 {
		t.Errorf("the newest port has the peers %v, and the oldest has %v", peers.At(draining), peers.At(oldest))
	}
}
