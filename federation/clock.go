package federation

import (
	"context"
	"time"

	"github.com/federator/federator/federation/internal/clock"
	"github.com/federator/federator/internal/wait"
)

// openClock compares the machine's clock with those that heartbeats report, once gossip is open.
func (r *Replica) openClock() {
	if r.wallClock == nil {
		r.wallClock = time.Now
	}
	r.clock = clock.New(r.info.Replica.Region, r.wallClock, func() (peers []clock.Peer) {
		if g := r.clocks.Load(); g != nil {
			g.EachClock(func(region string, shows time.Time) {
				peers = append(peers, clock.Peer{Region: region, Time: shows})
			})
		}
		return peers
	})
}

// logClock logs when the clock has been in doubt for a while, and when it is trusted again.
func (r *Replica) logClock(ctx context.Context) error {
	const warnAfter = 8 // seconds; longer than a starting replica waits for the others
	doubted := 0
	for wait.Poll(ctx, time.Second) {
		err := r.clock.Err()
		if err == nil {
			if doubted >= warnAfter {
				r.log.Info("the clock is trusted again")
			}
			doubted = 0
		} else if doubted++; doubted == warnAfter {
			r.log.Warn("the clock of this machine may be wrong; while this replica is the leader, key rotations and scheduled drills wait; check NTP on all replicas", "reason", err)
		}
	}
	return nil
}
