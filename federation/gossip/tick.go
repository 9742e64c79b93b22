package gossip

import "time"

// Heartbeats are sent in ticks, and their rate does not depend on the period. While all peers are heard, there is nothing
// to decide, so the ticks share the wake-ups of the replica's other loops. A silence gets the short period before any of
// its deadlines, of which dialAfter is the first.
const (
	tickPeriod     = 40 * time.Millisecond
	idleTickPeriod = 100 * time.Millisecond
	alertAfter     = dialAfter - idleTickPeriod
)

// nextTick returns the longest time between the last call of [observer.due] and the next.
func (o *observer) nextTick() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.period
}

func (o *observer) periodAt(now time.Duration) time.Duration {
	for _, r := range o.regions {
		if r.state.Silent || now-o.evidence(r) >= alertAfter {
			return tickPeriod
		}
	}
	for _, s := range o.localReplicas {
		if now-s.heard >= alertAfter {
			return tickPeriod
		}
	}
	return idleTickPeriod
}

// isPause reports whether the time between two ticks means that the process was paused. A tick may be equally late with either period.
func (o *observer) isPause(passed time.Duration) bool {
	return passed-o.period > o.rules.MaxPause-tickPeriod
}
