package gossip

import (
	"testing"
	"time"
)

// A peer's round trip is 80 ms. One of its replies takes rtt, and some time later it stops answering.
func TestSlowPeerGetsItsTunnelLater(t *testing.T) {
	for name, c := range map[string]struct{ rtt, stopsAfter, want time.Duration }{
		"a small delay":         {rtt: 350 * time.Millisecond, want: missedFor},
		"a late reply":          {rtt: 400 * time.Millisecond, want: slowMissedFor},
		"a late reply long ago": {rtt: 400 * time.Millisecond, stopsAfter: slowFor, want: missedFor},
	} {
		sim := newSimNetwork(anySeed, []string{"west", "east"}, replicasEach(1))
		o := sim.observers[NodeName{"west", "r0"}]
		peer := NodeName{"east", "r0"}
		sim.run(t, time.Second)
		o.noteUDPReply(sim.now, peer, c.rtt)
		sim.run(t, c.stopsAfter)
		sim.down[peer] = true
		sim.run(t, c.want-2*idleTickPeriod)
		before := o.unanswered(sim.now)
		sim.run(t, 4*idleTickPeriod)
		if after := o.unanswered(sim.now); len(before) != 0 || len(after) != 1 {
			t.Errorf("%s: expected a tunnel after %s, found %v shortly before and %v shortly after", name, c.want, before, after)
		}
	}
}

func TestPeerIsSlowOnlyIfItsRegionHasNoPromptOne(t *testing.T) {
	sim := newSimNetwork(anySeed, []string{"west", "east"}, replicasEach(2))
	o := sim.observers[NodeName{"west", "r0"}]
	peer := NodeName{"east", "r0"}
	expect := func(when string, want bool) {
		if got := o.isSlow(peer, sim.now); got != want {
			t.Errorf("%s: expected slow to be %v", when, want)
		}
	}
	sim.run(t, time.Second)
	o.noteUDPReply(sim.now, peer, time.Second)
	expect("one replica is late", false)
	o.noteUDPReply(sim.now, NodeName{"east", "r1"}, time.Second)
	expect("both are late", true)
	sim.down[peer] = true
	sim.run(t, answeringWindow)
	expect("it has stopped", false)
}
