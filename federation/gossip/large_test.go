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

type networkSize struct{ otherRegions, homeReplicas, replicasPerOtherRegion int }

func newLargeNetwork(size networkSize) largeNetwork {
	sim := largeNetwork{simNetwork: newSimNetwork(anySeed, nil, 0)}
	var targets []target
	add := func(region string, replicas int) (names []NodeName) {
		for i := range replicas {
			name := NodeName{region, fmt.Sprintf("r%d", i)}
			sim.observers[name] = newObserver(name, verdict.Standard(), sim.rng.Uint64)
			names = append(names, name)
			targets = append(targets, target{NodeName: name})
		}
		return names
	}
	sim.home = add("home", size.homeReplicas)
	for i := range size.otherRegions {
		sim.others = append(sim.others, fmt.Sprintf("europe-north-%03d", i))
		add(sim.others[i], size.replicasPerOtherRegion)
	}
	for _, name := range sim.home {
		sim.observers[name].setPeers(0, targets)
	}
	return sim
}

func (sim largeNetwork) setDown(region string, down bool) {
	for name := range sim.observers {
		if name.Region == region {
			sim.down[name] = down
		}
	}
}

// rate returns the heartbeats per second that all replicas of home have recently sent to a region.
func (sim largeNetwork) rate(region string) (perSecond float64) {
	for _, name := range sim.home {
		sent, _ := sim.observers[name].regions[region].window.Sum(sim.now, 3*time.Second)
		perSecond += float64(sent) / 3
	}
	return perSecond
}

func (sim largeNetwork) expectSilent(t *testing.T, region string, want bool) {
	t.Helper()
	for _, name := range sim.home {
		if got := sim.observers[name].verdicts().Silent[region]; got != want {
			t.Errorf("%s considers %s silent: %t, want %t", name, region, got, want)
		}
	}
}

func TestRegionThatAnswersGetsFewHeartbeats(t *testing.T) {
	for others, want := range map[int]float64{2: minRegionRate, 99: minRegionRate} {
		sim := newLargeNetwork(networkSize{otherRegions: others, homeReplicas: 1, replicasPerOtherRegion: 1})
		sim.run(t, 4*time.Second)
		if got := sim.rate(sim.others[0]); got < want-1 || got > want+1 {
			t.Errorf("%d other regions get %.1f heartbeats per second each, want %.0f", others, got, want)
		}
	}
}

// A large federation sends fewer heartbeats, which must not delay detection. The failing region is the last by name. That is the
// hardest case: its summary does not fit into the first heartbeat reply that one home replica sends to another.
func TestLargeFederationDetectsFailureAndRecoveryInTheUsualTime(t *testing.T) {
	for _, replicas := range []int{1, 3, 5} {
		t.Run(fmt.Sprint(replicas, " replicas"), func(t *testing.T) {
			sim := newLargeNetwork(networkSize{otherRegions: 60, homeReplicas: replicas, replicasPerOtherRegion: 1})
			sim.loss = 0.2
			last := sim.others[len(sim.others)-1]
			sim.run(t, 3*time.Second)
			sim.setDown(last, true)
			sim.run(t, 2400*time.Millisecond) // detection takes two seconds, and recovery three
			sim.expectSilent(t, last, true)
			if len(sim.verdicts) != replicas {
				t.Errorf("got the verdicts %v, want one of each replica", sim.verdicts)
			}
			sim.loss = 0
			sim.setDown(last, false)
			sim.run(t, 4*time.Second)
			sim.expectSilent(t, last, false)
		})
	}
}

// The replicas of a region share a summary of every other region in their heartbeat replies. 119 summaries do not fit into one
// reply, so successive replies must carry different ones, until the first home replica has them all from the second.
func TestRepliesTogetherDescribeEveryRegion(t *testing.T) {
	sim := newLargeNetwork(networkSize{otherRegions: 119, homeReplicas: 2, replicasPerOtherRegion: 1})
	sim.run(t, 2*time.Second)
	for _, region := range sim.others {
		if sim.observers[sim.home[0]].reportingReplicas(sim.now, region) != 1 {
			t.Errorf("no recent summary of %s", region)
		}
	}
}

// Two home replicas normally share a region's 15 heartbeats per second. Here r1 reports its results for only one of 99 regions, like
// an older release whose reply is full. r0 must send half of the heartbeats to that region, and all of those to another.
func TestHeartbeatsAreNotSharedForUnreportedRegions(t *testing.T) {
	sim := newLargeNetwork(networkSize{otherRegions: 99, homeReplicas: 2, replicasPerOtherRegion: 1})
	o := sim.observers[sim.home[0]]
	reported, unreported := sim.others[0], sim.others[98]
	// Unreachable regions get the full rate even in a large federation.
	o.regions[reported].state.Silent, o.regions[unreported].state.Silent = true, true
	sent := map[string]int{}
	for now := tickPeriod; now <= 2*time.Second; now += tickPeriod {
		// Simulate a reply of r1 to r0, whose observer is o.
		o.localReplicas["r1"].heard = now
		o.localReplicas["r1"].storeSummaries(now, []summary{{Region: reported}}, o.summariesFit())
		const wallClock = 0 // has no effect on the rate
		due := o.due(now, wallClock)
		for _, d := range due {
			sent[d.to.Region]++
		}
	}
	if sent[reported] > 16 || sent[unreported] < 29 { // the first one is extra, and rounding may delay the last
		t.Errorf("sent %d and %d heartbeats in two seconds, want 15 and 30", sent[reported], sent[unreported])
	}
}

// Between two large regions, each pair of replicas exchanges few heartbeats. They must still suffice to show every replica as
// alive.
func TestReplicasOfLargeRegionsStayAlive(t *testing.T) {
	sim := newLargeNetwork(networkSize{otherRegions: 1, homeReplicas: 12, replicasPerOtherRegion: 30})
	sim.run(t, 20*time.Second)
	for _, m := range sim.observers[sim.home[0]].members(sim.now) {
		if m.State != MemberAlive {
			t.Errorf("%s/%s is %s", m.Region, m.Name, m.State)
		}
	}
}

// Choosing three of 300 peers must call Config.Allowed only three times. Asking for more peers than exist returns them all.
func TestChoosingPeersExaminesOnlyTheChosenOnes(t *testing.T) {
	examined := 0
	allowed := func(string, string) error {
		examined++
		return nil
	}
	g := &Gossip{directory: newDirectory(someNode), cfg: Config{Rand: rand.Uint64, Allowed: allowed}}
	for i := range 300 {
		g.directory.setMember(target{NodeName: NodeName{fmt.Sprint("region-", i), "r0"}, UDP: netip.MustParseAddrPort("192.0.2.1:7946")})
	}
	chosen := g.choose(relayFanout)
	if len(chosen) != relayFanout || examined != relayFanout || chosen[0] == chosen[1] || chosen[1] == chosen[2] || chosen[0] == chosen[2] {
		t.Errorf("chose %v after examining %d peers, want %d different ones", chosen, examined, relayFanout)
	}
	g.directory.dropMember(chosen[0].NodeName)
	if all := g.choose(1000); len(all) != 299 {
		t.Errorf("chose %d of 299 peers", len(all))
	}
}
