package replica

import (
	"time"

	"github.com/federator/federator/federation/clock"
	"github.com/federator/federator/identity"
)

// openClock creates the clock that checks this machine's time against the times in other replicas' heartbeats.
func (r *Replica) openClock() {
	if r.wallClock == nil {
		r.wallClock = time.Now
	}
	r.clock = clock.New(r.info.Replica.Region, r.wallClock, func() (peers []clock.Peer) {
		if g := r.gossipOnceOpen.Load(); g != nil {
			g.EachClock(func(region string, peerTime time.Time) {
				peers = append(peers, clock.Peer{Region: region, Time: peerTime})
			})
		}
		return peers
	})
}

// clockSkew returns how far another replica's clock is ahead. It uses gossip heartbeats, which still arrive when
// the skew makes certificates look invalid and TLS handshakes fail.
func (r *Replica) clockSkew(id identity.ID) (skew time.Duration, measured bool) {
	if g := r.gossipOnceOpen.Load(); g != nil {
		skew, measured = g.Skew()[id.Region+"/"+id.Name]
	}
	return skew, measured
}
