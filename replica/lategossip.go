package replica

import (
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/clock"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/identity"
)

// lateGossip tells the components that precede gossip what its heartbeats have shown. Gossip needs TLS and the replication
// streams, and they in turn ask it about their peers. Raft also dials as soon as it is open. Until gossip is open, nothing is known.
type lateGossip struct{ open atomic.Pointer[gossip.Gossip] }

// clocks returns the times in other replicas' heartbeats.
func (l *lateGossip) clocks() (peers []clock.Peer) {
	if g := l.open.Load(); g != nil {
		g.EachClock(func(region string, peerTime time.Time) {
			peers = append(peers, clock.Peer{Region: region, Time: peerTime})
		})
	}
	return peers
}

// skew returns how far another replica's clock is ahead. Heartbeats still arrive when the skew makes certificates look invalid
// and TLS handshakes fail.
func (l *lateGossip) skew(id identity.ID) (skew time.Duration, measured bool) {
	if g := l.open.Load(); g != nil {
		skew, measured = g.Skew()[id.Region+"/"+id.Name]
	}
	return skew, measured
}

// isSlow reports whether a replica answers heartbeats late.
func (l *lateGossip) isSlow(peer catalog.Replica) bool {
	g := l.open.Load()
	return g != nil && g.Slow(peer.Region, peer.Name)
}
