package gossip

import "time"

// clockValidFor is how long another replica's wall clock is extrapolated from its last heartbeat reply.
const clockValidFor = time.Minute

// EachClock calls fn for every other known replica with what its wall clock shows now, or with the
// zero time if it has not answered recently. The result does not depend on this machine's wall clock,
// so it is right even immediately after that has jumped.
func (g *Gossip) EachClock(fn func(region string, wallTime time.Time)) {
	now, _ := g.readClocks()
	g.observer.mu.Lock()
	defer g.observer.mu.Unlock()
	for _, p := range g.observer.peersLocked() {
		fn(p.Region, p.clock.at(now))
	}
}

// peerClock is the wall time in a replica's last heartbeat reply, and when the reply arrived on the local monotonic clock.
type peerClock struct {
	wallTime time.Time
	arrived  time.Duration
}

func (c peerClock) at(now time.Duration) time.Time {
	if c.wallTime.IsZero() || now-c.arrived > clockValidFor {
		return time.Time{}
	}
	return c.wallTime.Add(now - c.arrived)
}
