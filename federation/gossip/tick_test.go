package gossip

import (
	"testing"
	"time"
)

func TestTicksAreFrequentOnlyDuringASilence(t *testing.T) {
	self := NodeName{"west", "r0"}
	for name, lost := range map[string][]NodeName{
		"a replica of the region": {{"west", "r1"}},
		"another region":          {{"east", "r0"}, {"east", "r1"}},
	} {
		f := newFabric(1, []string{"west", "east"}, 2)
		o := f.observers[self]
		f.run(t, time.Second)
		for range 100 {
			f.run(t, step)
			if got := o.nextTick(); got != idleTickPeriod {
				t.Fatalf("expected a tick every %s at rest, found %s", idleTickPeriod, got)
			}
		}
		for _, n := range lost {
			f.down[n] = true
		}
		f.run(t, dialAfter+2*oneWay+step) // the last reply is on its way, and then its summary
		if got := o.nextTick(); got != tickPeriod {
			t.Errorf("%s is lost: expected a tick every %s, found %s", name, tickPeriod, got)
		}
	}
}

func TestPauseDetectionIsIndependentOfTickPeriod(t *testing.T) {
	for _, period := range []time.Duration{tickPeriod, idleTickPeriod} {
		o := newFabric(1, []string{"west"}, 1).observers[NodeName{"west", "r0"}]
		o.period = period
		if o.isPause(period+200*time.Millisecond) || !o.isPause(period+220*time.Millisecond) {
			t.Errorf("with a tick every %s, expected a pause to begin between 200 and 220 ms after the tick was due", period)
		}
	}
}

func TestHeartbeatRateWithUnevenTicks(t *testing.T) {
	o := newFabric(1, []string{"west", "east"}, 1).observers[NodeName{"west", "r0"}]
	sent := 0
	for i := range 100 {
		now := time.Duration(i+1)*idleTickPeriod + time.Duration(i%3)*time.Millisecond
		o.regions["east"].replied = now
		due, _ := o.due(now, 0)
		sent += len(due)
	}
	if sent < 149 || sent > 150 {
		t.Errorf("expected 150 heartbeats in ten seconds, found %d", sent)
	}
}
