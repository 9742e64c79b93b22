package diagnose

import (
	"testing"

	"github.com/federator/federator/federation/gossip"
)

// Once gossip knows that only UDP to a replica is lost, failed tests of gossip addresses in either direction are left to the
// problem udp-blocked. A failed test of the TCP address is still reported by itself.
func TestBlockedUDPIsNotReportedAsWrongAddress(t *testing.T) {
	v := healthyView()
	regionReplica := v.regionReplica("us-west-1")
	udp := Unreached{Replica: regionReplica.Replica.Name, By: v.Self.Name, Address: regionReplica.GossipAddress, Error: "no echo"}
	tcp := Unreached{Replica: regionReplica.Replica.Name, By: v.Self.Name, Address: regionReplica.PeerAddress, Error: "refused"}
	if v.LacksOnlyUDP(udp) {
		t.Error("expected a replica that gossip does not reach over TCP either to be named")
	}
	regionReplica.Member = gossip.Member{Region: "us-west", Name: regionReplica.Replica.Name, LostThere: true}
	udpInbound := Unreached{Replica: v.Self.Name, By: regionReplica.Replica.Name, Address: v.Self.GossipAddress, Error: "no echo"}
	if !v.LacksOnlyUDP(udp) || !v.LacksOnlyUDP(udpInbound) || v.LacksOnlyUDP(tcp) {
		t.Errorf("expected UDP to be left to udp-blocked, and TCP not; found %v, %v, %v", v.LacksOnlyUDP(udp), v.LacksOnlyUDP(udpInbound), v.LacksOnlyUDP(tcp))
	}
}
