package gossip

import (
	"testing"
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
)

// The observer ticks slowly while all peers answer, and switches to the fast period once a sibling or a whole region stops
// answering.
func TestTicksAreFrequentOnlyDuringASilence(t *testing.T) {
	self := NodeName{"west", "r0"}
	for name, lost := range map[string][]NodeName{
		"a replica of the region": {{"west", "r1"}},
		"another region":          {{"east", "r0"}, {"east", "r1"}},
	} {
		sim := newSimNetwork(anySeed, []string{"west", "east"}, replicasEach(2))
		o := sim.observers[self]
		sim.run(t, time.Second)
		for range 100 {
			sim.run(t, step)
			if got := o.nextTick(); got != idleTickPeriod {
				t.Fatalf("expected a tick every %s at rest, found %s", idleTickPeriod, got)
			}
		}
		for _, n := range lost {
			sim.down[n] = true
		}
		// Ticks must be fast once the silence has lasted quietAfter, when the rate rises. The silence can begin two network
		// delays (oneWay) late: a last reply travels to west/r1, which reports it to r0. step is the simulation's resolution.
		sim.run(t, quietAfter+2*oneWay+step)
		if got := o.nextTick(); got != tickPeriod {
			t.Errorf("%s is lost: expected a tick every %s, found %s", name, tickPeriod, got)
		}
	}
}

// A hundred ticks of about 100 ms, each up to 2 ms late, must still produce regionRate (15) heartbeats per second.
func TestHeartbeatRateWithUnevenTicks(t *testing.T) {
	o := newSimNetwork(anySeed, []string{"west", "east"}, replicasEach(1)).observers[NodeName{"west", "r0"}]
	sent := 0
	for i := range 100 {
		now := time.Duration(i+1)*idleTickPeriod + time.Duration(i%3)*time.Millisecond
		o.regions["east"].replied = now                      // east keeps answering
		o.regions["east"].peers[0].lastHeard = verdict.Never // but one of its replicas does not
		const anyWallClock = 0
		heartbeats := o.due(now, anyWallClock)
		sent += len(heartbeats)
	}
	if sent < 150 || sent > 151 { // the first one is extra, and rounding may leave the last heartbeat for the next tick
		t.Errorf("expected 150 heartbeats in ten seconds, found %d", sent)
	}
}
