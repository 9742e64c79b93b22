package gossip

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
)

// largeNetwork simulates the observers of the region "home". The replicas of the other regions only answer.
type largeNetwork struct {
	*simNetwork
	home   []NodeName
	others []string
}

func newLargeNetwork(others, homeReplicas, otherReplicas int) largeNetwork {
	f := largeNetwork{simNetwork: newSimNetwork(anySeed, nil, 0)}
	var targets []target
	add := func(region string, replicas int) (names []NodeName) {
		for i := range replicas {
			name := NodeName{region, fmt.Sprintf("r%d", i)}
			f.observers[name] = newObserver(name, verdict.Standard(), f.rng.Uint64)
			names, targets = append(names, name), append(targets, target{NodeName: name})
		}
		return names
	}
	f.home = add("home", homeReplicas)
	for i := range others {
		f.others = append(f.others, fmt.Sprintf("europe-north-%03d", i))
		add(f.others[i], otherReplicas)
	}
	for _, name := range f.home {
		f.observers[name].setPeers(0, targets)
	}
	return f
}

func (f largeNetwork) setDown(region string, down bool) {
	for name := range f.observers {
		if name.Region == region {
			f.down[name] = down
		}
	}
}

// rate returns the heartbeats per second that all replicas of home have recently sent to a region.
func (f largeNetwork) rate(region string) (perSecond float64) {
	for _, name := range f.home {
		sent, _ := f.observers[name].regions[region].window.Sum(f.now, 3*time.Second)
		perSecond += float64(sent) / 3
	}
	return perSecond
}

func (f largeNetwork) expectSilent(t *testing.T, region string, want bool) {
	t.Helper()
	for _, name := range f.home {
		if got := f.observers[name].verdicts().Silent[region]; got != want {
			t.Errorf("%s considers %s silent: %t, want %t", name, region, got, want)
		}
	}
}

// Up to seven other regions get 15 heartbeats per second each. More regions share those 105, but each gets at least 3.
func TestHeartbeatRateFallsOnlyInLargeFederations(t *testing.T) {
	for others, want := range map[int]float64{2: 15, 7: 15, 15: 7, 99: 3} {
		f := newLargeNetwork(others, 1, 1)
		f.run(t, 4*time.Second)
		if got := f.rate(f.others[0]); got < want-1 || got > want+1 {
			t.Errorf("%d other regions get %.1f heartbeats per second each, want %.0f", others, got, want)
		}
	}
}

// The last region in order of name is the one that does not fit into a single reply.
func TestLargeFederationDetectsFailureAndRecoveryInTheUsualTime(t *testing.T) {
	for _, replicas := range []int{1, 3, 5} {
		t.Run(fmt.Sprint(replicas, " replicas"), func(t *testing.T) {
			f := newLargeNetwork(60, replicas, 1) // 60 other regions of one replica
			f.loss = 0.2
			last := f.others[len(f.others)-1]
			f.run(t, 3*time.Second)
			f.setDown(last, true)
			f.run(t, 2400*time.Millisecond) // detection takes two seconds, and recovery three
			f.expectSilent(t, last, true)
			if len(f.verdicts) != replicas {
				t.Errorf("got the verdicts %v, want one of each replica", f.verdicts)
			}
			f.loss = 0
			f.setDown(last, false)
			f.run(t, 4*time.Second)
			f.expectSilent(t, last, false)
		})
	}
}

func TestRepliesTogetherDescribeEveryRegion(t *testing.T) {
	f := newLargeNetwork(119, 2, 1) // 119 other regions, which need three replies between the two home replicas
	f.run(t, 2*time.Second)
	for _, region := range f.others {
		if f.observers[f.home[0]].reportingReplicas(f.now, region) != 1 {
			t.Errorf("no recent summary of %s", region)
		}
	}
}

// Two home replicas normally share a region's 15 heartbeats per second. Here r1 reports its results for only one of 99 regions, like
// an older release whose reply is full. r0 must send half of the heartbeats to that region, and all of those to another.
func TestHeartbeatsAreNotSharedForUnreportedRegions(t *testing.T) {
	f := newLargeNetwork(99, 2, 1)
	o, reported, unreported := f.observers[f.home[0]], f.others[0], f.others[98]
	// Unreachable regions get the full rate even in a large federation.
	o.regions[reported].state.Silent, o.regions[unreported].state.Silent = true, true
	sent := map[string]int{}
	for now := tickPeriod; now <= 2*time.Second; now += tickPeriod {
		o.localReplicas["r1"].heard = now
		o.localReplicas["r1"].storeSummaries(now, []summary{{Region: reported}}, o.summariesFit())
		due, _ := o.due(now, 0)
		for _, d := range due {
			sent[d.to.Region]++
		}
	}
	if sent[reported] > 15 || sent[unreported] < 29 {
		t.Errorf("sent %d and %d heartbeats in two seconds, want 15 and 30", sent[reported], sent[unreported])
	}
}

func TestReplicasOfLargeRegionsStayAlive(t *testing.T) {
	f := newLargeNetwork(1, 12, 30) // 12 home replicas observe one region of 30, so each pair exchanges few heartbeats
	f.run(t, 20*time.Second)
	for _, m := range f.observers[f.home[0]].members(f.now) {
		if m.State != MemberAlive {
			t.Errorf("%s/%s is %s", m.Region, m.Name, m.State)
		}
	}
}

func TestChoosingPeersExaminesOnlyTheChosenOnes(t *testing.T) {
	asked := 0
	g := &Gossip{directory: newDirectory(someNode), cfg: Config{Rand: rand.Uint64, Allowed: func(string, string) error { asked++; return nil }}}
	for i := range 300 {
		g.directory.setMember(target{NodeName: NodeName{fmt.Sprint("region-", i), "r0"}, UDP: netip.MustParseAddrPort("192.0.2.1:7946")})
	}
	chosen := g.choose(relayFanout)
	if len(chosen) != relayFanout || asked != relayFanout || chosen[0] == chosen[1] || chosen[1] == chosen[2] || chosen[0] == chosen[2] {
		t.Errorf("chose %v after examining %d peers, want %d different ones", chosen, asked, relayFanout)
	}
	g.directory.dropMember(chosen[0].NodeName)
	if all := g.choose(1000); len(all) != 299 {
		t.Errorf("chose %d of 299 peers", len(all))
	}
}
