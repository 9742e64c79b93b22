package gossip

import "time"

// The observer wakes up once per tick, sends the heartbeats that have become due, and checks for failures. While all peers reply, it
// ticks every idleTickPeriod to save CPU. When a peer has been quiet for alertAfter, it ticks every tickPeriod, so that timeouts are
// noticed promptly. The earliest timeout is dialAfter (500 ms), and the switch comes one idle tick before it.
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
		if r.state.Silent || now-o.lastHeard(r) >= alertAfter {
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

// isPause reports whether a tick came so late that the process must have been paused. passed is the time since the previous tick.
func (o *observer) isPause(passed time.Duration) bool {
	allowedDelay := o.rules.MaxPause - tickPeriod // MaxPause includes one regular tick
	return passed-o.period > allowedDelay
}
