package diagnose

import (
	"testing"

	"github.com/federator/federator/federation/gossip"
)

// Once gossip knows that only UDP to a replica is lost, failed tests of gossip addresses in either direction are left to the
// problem udp-blocked. A failed test of the TCP address is still reported by itself.
func TestBlockedUDPIsNotReportedAsWrongAddress(t *testing.T) {
	v := healthyView()
	peer := v.regionReplica("us-west-1")
	udpOutbound := Unreached{Replica: peer.Replica.Name, By: v.Self.Name, Address: peer.GossipAddress, Error: "no echo"}
	tcp := Unreached{Replica: peer.Replica.Name, By: v.Self.Name, Address: peer.PeerAddress, Error: "refused"}
	if v.LacksOnlyUDP(udpOutbound) {
		t.Error("expected LacksOnlyUDP to be false until gossip has found that UDP is blocked")
	}

	// Gossip finds that TCP reaches the peer, but UDP does not.
	peer.Member = gossip.Member{Region: "us-west", Name: peer.Replica.Name, LostThere: true}
	udpInbound := Unreached{Replica: v.Self.Name, By: peer.Replica.Name, Address: v.Self.GossipAddress, Error: "no echo"}
	for failure, want := range map[Unreached]bool{udpOutbound: true, udpInbound: true, tcp: false} {
		if got := v.LacksOnlyUDP(failure); got != want {
			t.Errorf("LacksOnlyUDP(%v) = %v, expected %v", failure, got, want)
		}
	}
}

func TestUnreachedAddressHasAdviceOnlyInItsAction(t *testing.T) {
	v := View{Unreached: []Unreached{{Error: "no answer in time; check that the firewalls allow TCP to this port"}}}
	if found := v.checkReplicaAddresses()[0].Found; found != "no answer in time" {
		t.Errorf("expected only the observation, found %q", found)
	}
}
