package gossip

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/suite"
)

// simNetwork connects observers in simulated time. Every packet is encoded and decoded.
type simNetwork struct {
	rng       *rand.Rand
	loss      float64
	observers map[NodeName]*observer
	down      map[NodeName]bool
	clocks    map[NodeName]time.Duration // how far each clock is ahead
	now       time.Duration
	flight    []packet // in order of arrival, because all packets have the same delay
	verdicts  []string // the failures detected so far, each as "us/r0 finds eu silent"
	// stream is when the observed region's stream last brought bytes to the observer.
	stream func(observer NodeName, region string) time.Duration
}

type packet struct {
	at       time.Duration
	from, to NodeName
	plain    []byte
}

// anySeed is for tests whose result does not depend on the random numbers.
const anySeed = 1

// replicasEach is the number of replicas in each region. They are named r0, r1 and so on.
type replicasEach int

// oneWay is the delay of every packet.
const oneWay = 40 * time.Millisecond

// step divides both periods of the ticks.
const step = 20 * time.Millisecond

func newSimNetwork(seed uint64, regions []string, replicas replicasEach) *simNetwork {
	sim := &simNetwork{
		rng:       rand.New(rand.NewPCG(seed, 1)),
		observers: map[NodeName]*observer{}, down: map[NodeName]bool{}, clocks: map[NodeName]time.Duration{},
		stream: func(NodeName, string) time.Duration { return verdict.Never },
	}
	var targets []target
	for _, r := range regions {
		for i := range replicas {
			targets = append(targets, target{NodeName: NodeName{r, fmt.Sprintf("r%d", i)}})
		}
	}
	for _, t := range targets {
		o := newObserver(t.NodeName, verdict.Standard(), sim.rng.Uint64)
		o.setPeers(0, targets)
		sim.observers[t.NodeName] = o
	}
	return sim
}

func (sim *simNetwork) clock(n NodeName) int64 {
	return int64(1e18) + int64(sim.now+sim.clocks[n])
}

func (sim *simNetwork) send(from, to NodeName, plain []byte) {
	if sim.rng.Float64() >= sim.loss {
		sim.flight = append(sim.flight, packet{sim.now + oneWay, from, to, plain})
	}
}

// run lets time pass in ticks.
func (sim *simNetwork) run(t *testing.T, d time.Duration) {
	t.Helper()
	for end := sim.now + d; sim.now < end; sim.now += step {
		for len(sim.flight) > 0 && sim.flight[0].at <= sim.now {
			sim.deliver(t, sim.flight[0])
			sim.flight = sim.flight[1:]
		}
		for _, n := range sim.names() {
			if o := sim.observers[n]; sim.now-o.tick >= o.nextTick() {
				sim.tick(n)
			}
		}
	}
}

func (sim *simNetwork) names() []NodeName {
	var names []NodeName
	for n := range sim.observers {
		if !sim.down[n] {
			names = append(names, n)
		}
	}
	slices.SortFunc(names, func(a, b NodeName) int { return compareNames(a, b) })
	return names
}

func (sim *simNetwork) tick(n NodeName) {
	o := sim.observers[n]
	ran := min(sim.now-o.tick, wait.IdleStep) // a replica that is down is paused
	due := o.due(sim.now, sim.clock(n))
	slices.SortFunc(due, func(a, b dispatch) int { return compareNames(a.to.NodeName, b.to.NodeName) }) // for a deterministic order
	for _, d := range due {
		sim.send(n, d.to.NodeName, encodeRequest(d.request))
	}
	syncedStream := func(region string) (time.Duration, bool) { return sim.stream(n, region), true }
	if reach, changed := o.detectFailures(sim.now, ran, syncedStream); changed {
		for r, silent := range reach.Silent {
			if silent {
				sim.verdicts = append(sim.verdicts, fmt.Sprintf("%s finds %s silent", n, r))
			}
		}
	}
}

func (sim *simNetwork) deliver(t *testing.T, p packet) {
	t.Helper()
	if sim.down[p.to] {
		return
	}
	o := sim.observers[p.to]
	if q, err := decodeRequest(p.plain); err == nil {
		sim.send(p.to, p.from, encodeReply(o.request(sim.now, sim.clock(p.to), q), len(p.plain)))
		return
	}
	r, err := decodeReply(p.plain)
	if err != nil {
		t.Fatalf("neither request nor reply: %x", p.plain)
	}
	o.reply(sim.now, sim.clock(p.to), r)
}

func compareNames(a, b NodeName) int {
	return slices.Compare([]string{a.Region, a.Name}, []string{b.Region, b.Name})
}

// With 20% packet loss, no live region is ever reported unreachable, and a real failure is still detected within three seconds.
func TestObserverToleratesPacketLoss(t *testing.T) {
	suite.Full.Require(t)
	const seed = 42
	sim := newSimNetwork(seed, []string{"asia", "eu", "us"}, replicasEach(3))
	sim.loss = 0.2
	length := 10 * time.Minute
	if testing.Short() {
		length = 2 * time.Minute
	}
	sim.run(t, length)
	// A region stays reachable with two of its three replicas down, even if only one replica is left to observe it.
	sim.down[NodeName{"eu", "r0"}], sim.down[NodeName{"eu", "r2"}] = true, true
	sim.run(t, length/2)
	if len(sim.verdicts) != 0 {
		t.Fatalf("seed %d: false verdicts: %v", seed, sim.verdicts)
	}
	// The last replica of eu fails. The six replicas of asia and us must each report it.
	sim.down[NodeName{"eu", "r1"}] = true
	sim.run(t, 3*time.Second)
	if len(sim.verdicts) != 6 {
		t.Fatalf("seed %d: three seconds after eu was lost: %v; want six replicas to report it", seed, sim.verdicts)
	}
	for _, n := range sim.names() { // the replicas that are still up
		if r := sim.observers[n].verdicts(); !r.Silent["eu"] || len(r.Silent) != 2 || r.Isolated {
			t.Errorf("%s: got %+v, want two other regions, of which only eu is silent", n, r)
		}
	}
	sim.down = map[NodeName]bool{}
	sim.run(t, 10*time.Second)
	for _, n := range sim.names() {
		if r := sim.observers[n].verdicts(); r.Silent["eu"] {
			t.Errorf("%s: eu is not back ten seconds after it returned", n)
		}
	}
}

// Two of eu's three replicas fail at once under 25% packet loss. At first most heartbeats still go to the failed replicas, but
// eu must never be reported unreachable.
func TestObserverToleratesLossOfMostReplicas(t *testing.T) {
	suite.Full.Require(t)
	for seed := range uint64(150) {
		sim := newSimNetwork(seed, []string{"asia", "eu", "us"}, replicasEach(3))
		sim.loss = 0.25
		sim.run(t, 5*time.Second)
		sim.down[NodeName{"eu", "r0"}], sim.down[NodeName{"eu", "r2"}] = true, true
		sim.run(t, 5*time.Second)
		if len(sim.verdicts) != 0 {
			t.Errorf("seed %d: false verdicts: %v", seed, sim.verdicts)
		}
	}
}

// Detection takes two seconds. A restarted replica is faster, because us/r0 tells it how long eu has been unreachable.
func TestObserverLearnsFromLocalReplicasAfterRestart(t *testing.T) {
	const seed = 6
	sim := newSimNetwork(seed, []string{"asia", "eu", "us"}, replicasEach(2))
	sim.run(t, 10*time.Second)
	sim.down[NodeName{"eu", "r0"}], sim.down[NodeName{"eu", "r1"}] = true, true
	sim.run(t, 10*time.Second)
	// Restart us/r1, by replacing its observer with a new one that knows only the names of its peers.
	recreated := NodeName{"us", "r1"}
	var targets []target
	for n := range sim.observers {
		targets = append(targets, target{NodeName: n})
	}
	o := newObserver(recreated, verdict.Standard(), sim.rng.Uint64)
	o.setPeers(sim.now, targets)
	o.tick = sim.now // a real observer's clock would start at zero, but the simulation's keeps running
	sim.observers[recreated] = o
	sim.verdicts = nil
	sim.run(t, time.Second)
	if len(sim.verdicts) != 1 || sim.verdicts[0] != "us/r1 finds eu silent" {
		t.Errorf("expected the new one to find eu silent within a second, and no other verdict, found %v", sim.verdicts)
	}
}

func TestObserverWaitsForAStartingRegion(t *testing.T) {
	for _, c := range []struct {
		name string
		// startsAndDies lets the new region answer for a second. Otherwise its time to start ends.
		startsAndDies bool
	}{{name: "it never starts"}, {name: "it starts and dies", startsAndDies: true}} {
		t.Run(c.name, func(t *testing.T) {
			sim := newSimNetwork(anySeed, []string{"new", "old"}, replicasEach(1))
			founder := NodeName{"new", "r0"}
			starting := true
			sim.observers[NodeName{"old", "r0"}].starting = func(string) bool { return starting }
			sim.down[founder] = true
			sim.run(t, 10*time.Second)

			if c.startsAndDies {
				sim.down[founder] = false
				sim.run(t, time.Second)
				sim.down[founder] = true
			} else {
				starting = false
			}
			sim.run(t, time.Second)
			if len(sim.verdicts) != 0 {
				t.Fatalf("expected no verdict yet, found %v", sim.verdicts)
			}
			sim.run(t, 2*time.Second)
			if want := []string{"old/r0 finds new silent"}; !slices.Equal(sim.verdicts, want) {
				t.Errorf("expected %v, found %v", want, sim.verdicts)
			}
		})
	}
}

// Each replica in turn is paused for twice the detection time. It must not blame other regions for what it did not hear meanwhile.
func TestObserverReportsNoFailureAfterPause(t *testing.T) {
	const seed = 3
	sim := newSimNetwork(seed, []string{"asia", "eu", "us"}, replicasEach(2))
	sim.loss = 0.2
	for _, n := range sim.names() {
		sim.run(t, 10*time.Second)
		sim.down[n] = true
		sim.run(t, 4*time.Second)
		sim.down[n] = false
		sim.run(t, 5*time.Second)
	}
	if len(sim.verdicts) != 0 {
		t.Errorf("false verdicts: %v", sim.verdicts)
	}
}

// Region b stops answering heartbeats. Data on its replication stream to a still proves to a that b is alive.
func TestObserverUsesStreamEvidence(t *testing.T) {
	sim := newSimNetwork(anySeed, []string{"a", "b", "c"}, replicasEach(1))
	sim.run(t, 3*time.Second)
	sim.down[NodeName{"b", "r0"}] = true
	// stream returns when replica n last received data from a region.
	sim.stream = func(n NodeName, region string) time.Duration {
		if n.Region == "a" && region == "b" {
			return sim.now
		}
		return verdict.Never
	}
	sim.run(t, 4*time.Second)
	if len(sim.verdicts) != 1 || sim.verdicts[0] != "c/r0 finds b silent" {
		t.Fatalf("while its stream brings bytes to a, only c should find b silent, found %v", sim.verdicts)
	}
	// Now the stream reports that it never had data. The last heartbeat of b is four seconds old, so a needs only one more tick.
	sim.stream = func(NodeName, string) time.Duration { return verdict.Never }
	sim.run(t, idleTickPeriod)
	if len(sim.verdicts) != 2 || sim.verdicts[1] != "a/r0 finds b silent" {
		t.Errorf("without data on the stream, a should at once find b silent, found %v", sim.verdicts)
	}
}

// A region sends 15 heartbeats per second to another region that is silent, divided among its live replicas.
func TestHeartbeatsAreSharedByLiveReplicas(t *testing.T) {
	const seed = 4
	sim := newSimNetwork(seed, []string{"eu", "us"}, replicasEach(3))
	us, eu := NodeName{"us", "r0"}, "eu"
	for _, name := range []string{"r0", "r1", "r2"} {
		sim.down[NodeName{eu, name}] = true
	}
	rate := func() float64 {
		const seconds = 3
		sim.run(t, 6*time.Second)
		sent, _ := sim.observers[us].regions[eu].window.Sum(sim.now, seconds*time.Second)
		return float64(sent) / seconds
	}
	if got := rate(); got < 4 || got > 6 {
		t.Errorf("one of three sends %.1f a second, want 5", got)
	}
	sim.down[NodeName{"us", "r1"}], sim.down[NodeName{"us", "r2"}] = true, true
	if got := rate(); got < 14 || got > 16 {
		t.Errorf("alone it sends %.1f a second, want 15", got)
	}
	if sim.observers[us].alive("r1", sim.now) {
		t.Error("a dead sibling counts as alive")
	}
}

// The clock of eu is an hour ahead, and every packet takes the time oneWay. The replica in us must measure both.
func TestSkewAndRoundTripTimeAreMeasured(t *testing.T) {
	const seed = 5
	sim := newSimNetwork(seed, []string{"eu", "us"}, replicasEach(1))
	us, eu := NodeName{"us", "r0"}, NodeName{"eu", "r0"}
	sim.clocks[eu] = time.Hour
	sim.run(t, 5*time.Second)
	m := sim.observers[us].members(sim.now)[0]
	if (m.Skew - time.Hour).Abs() > 50*time.Millisecond {
		t.Errorf("skew is %v, want an hour", m.Skew)
	}
	// The simulation advances in steps, so the measured time may be somewhat longer.
	if m.RTT < 2*oneWay || m.RTT > 2*oneWay+3*tickPeriod || m.State != MemberAlive {
		t.Errorf("got %+v, want a live member whose round-trip time is twice the packet delay", m)
	}
	changes := sim.observers[us].rtts(sim.now) // returns only the times that have not been published yet
	if len(changes) != 1 || len(sim.observers[us].rtts(sim.now)) != 0 {
		t.Errorf("published %v, want one change, once", changes)
	}
}

// A heartbeat is sent at 1 s. A reply with the wrong nonce is rejected. The real reply arrives at 11 s: it proves that the peer
// is alive, but is too late to be a sample of the round-trip time. A replay of it is rejected.
func TestPeerAcceptsOnlyMatchingReplyOnce(t *testing.T) {
	p := newPeer(target{NodeName: someNode})
	const wallClock, wallClockAtReply, nonce = 100, 200, 7
	q, _ := p.send(time.Second, wallClock, nonce)
	good := heartbeatReply{Seq: q.Seq, Nonce: nonce, Sent: wallClock, Received: 150, Answered: 160}
	forged := good
	forged.Nonce = nonce + 1
	if _, ok := p.answer(2*time.Second, wallClockAtReply, forged); ok {
		t.Error("a forged answer was accepted")
	}
	if rtt, ok := p.answer(11*time.Second, wallClockAtReply, good); !ok || rtt != 10*time.Second || p.lastHeard != 11*time.Second {
		t.Errorf("got %v, %v, want an answer after ten seconds to be accepted", rtt, ok)
	}
	if p.rtt.estimate() != 0 {
		t.Error("a late answer changed the round-trip time")
	}
	if _, ok := p.answer(12*time.Second, wallClockAtReply, good); ok {
		t.Error("a replayed answer was accepted")
	}
}

// A request proves that its sender is alive only if its timestamp, Sent, is newer than that of the previous request.
func TestObserverIgnoresReplayedRequest(t *testing.T) {
	o := newObserver(NodeName{"eu", "r0"}, verdict.Standard(), func() uint64 { return 1 })
	o.setPeers(0, []target{{NodeName: NodeName{"eu", "r1"}}})
	q := heartbeatRequest{From: NodeName{"eu", "r1"}, Sent: 5}
	const wallClock = 0 // only copied into the reply
	o.request(time.Second, wallClock, q)
	if !o.alive("r1", time.Second) {
		t.Error("the sender of a request is not considered alive")
	}
	o.request(time.Minute, wallClock, q)
	if o.alive("r1", time.Minute) {
		t.Error("a replayed request keeps its sender alive")
	}
}

func TestObserverForgetsRemovedRegion(t *testing.T) {
	o := newObserver(NodeName{"us", "r0"}, verdict.Standard(), func() uint64 { return 1 })
	o.setPeers(0, []target{{NodeName: NodeName{"eu", "r0"}}, {NodeName: NodeName{"us", "r1"}}})
	o.setPeers(0, nil)
	syncedStream := func(string) (time.Duration, bool) { return 0, true }
	if reach, _ := o.detectFailures(time.Second, time.Second, syncedStream); len(reach.Silent) != 0 || reach.Isolated {
		t.Errorf("got %+v, want no regions and no isolation", reach)
	}
}
