package gossip

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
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
	verdicts  []string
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
	f := &simNetwork{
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
		o := newObserver(t.NodeName, verdict.Standard(), f.rng.Uint64)
		o.setPeers(0, targets)
		f.observers[t.NodeName] = o
	}
	return f
}

func (f *simNetwork) clock(n NodeName) int64 {
	return int64(1e18) + int64(f.now+f.clocks[n])
}

func (f *simNetwork) send(from, to NodeName, plain []byte) {
	if f.rng.Float64() >= f.loss {
		f.flight = append(f.flight, packet{f.now + oneWay, from, to, plain})
	}
}

// run lets time pass in ticks.
func (f *simNetwork) run(t *testing.T, d time.Duration) {
	t.Helper()
	for end := f.now + d; f.now < end; f.now += step {
		for len(f.flight) > 0 && f.flight[0].at <= f.now {
			f.deliver(t, f.flight[0])
			f.flight = f.flight[1:]
		}
		for _, n := range f.names() {
			if o := f.observers[n]; f.now-o.tick >= o.nextTick() {
				f.tick(n)
			}
		}
	}
}

func (f *simNetwork) names() []NodeName {
	var names []NodeName
	for n := range f.observers {
		if !f.down[n] {
			names = append(names, n)
		}
	}
	slices.SortFunc(names, func(a, b NodeName) int { return compareNames(a, b) })
	return names
}

func (f *simNetwork) tick(n NodeName) {
	o := f.observers[n]
	due, _ := o.due(f.now, f.clock(n))
	slices.SortFunc(due, func(a, b dispatch) int { return compareNames(a.to.NodeName, b.to.NodeName) }) // for a deterministic order
	for _, d := range due {
		f.send(n, d.to.NodeName, encodeRequest(d.request))
	}
	if reach, changed := o.detectFailures(f.now, func(region string) (time.Duration, bool) { return f.stream(n, region), true }); changed {
		for r, silent := range reach.Silent {
			if silent {
				f.verdicts = append(f.verdicts, fmt.Sprintf("%s finds %s silent", n, r))
			}
		}
	}
}

func (f *simNetwork) deliver(t *testing.T, p packet) {
	t.Helper()
	if f.down[p.to] {
		return
	}
	o := f.observers[p.to]
	if q, err := decodeRequest(p.plain); err == nil {
		f.send(p.to, p.from, encodeReply(o.request(f.now, f.clock(p.to), q), len(p.plain)))
		return
	}
	r, err := decodeReply(p.plain)
	if err != nil {
		t.Fatalf("neither request nor reply: %x", p.plain)
	}
	o.reply(f.now, f.clock(p.to), r)
}

func compareNames(a, b NodeName) int {
	return slices.Compare([]string{a.Region, a.Name}, []string{b.Region, b.Name})
}

func TestObserverToleratesPacketLoss(t *testing.T) {
	const seed = 42
	f := newSimNetwork(seed, []string{"asia", "eu", "us"}, replicasEach(3))
	f.loss = 0.2
	length := 10 * time.Minute
	if testing.Short() {
		length = 2 * time.Minute
	}
	f.run(t, length)
	// A region stays reachable with two of its three replicas down, even if only one replica is left to observe it.
	f.down[NodeName{"eu", "r0"}], f.down[NodeName{"eu", "r2"}] = true, true
	f.run(t, length/2)
	if len(f.verdicts) != 0 {
		t.Fatalf("seed %d: false verdicts: %v", seed, f.verdicts)
	}
	f.down[NodeName{"eu", "r1"}] = true
	f.run(t, 3*time.Second)
	if len(f.verdicts) != 6 {
		t.Fatalf("seed %d: three seconds after eu was lost: %v; want six replicas to report it", seed, f.verdicts)
	}
	for _, n := range f.names() {
		if r := f.observers[n].verdicts(); !r.Silent["eu"] || len(r.Silent) != 2 || r.Isolated {
			t.Errorf("%s: %+v", n, r)
		}
	}
	f.down = map[NodeName]bool{}
	f.run(t, 10*time.Second)
	for _, n := range f.names() {
		if r := f.observers[n].verdicts(); r.Silent["eu"] {
			t.Errorf("%s: eu is not back ten seconds after it returned", n)
		}
	}
}

// Until the observer knows which replicas are down, most heartbeats go to them.
func TestObserverToleratesLossOfMostReplicas(t *testing.T) {
	for seed := range uint64(150) {
		f := newSimNetwork(seed, []string{"asia", "eu", "us"}, replicasEach(3))
		f.loss = 0.25
		f.run(t, 5*time.Second)
		f.down[NodeName{"eu", "r0"}], f.down[NodeName{"eu", "r2"}] = true, true
		f.run(t, 5*time.Second)
		if len(f.verdicts) != 0 {
			t.Errorf("seed %d: false verdicts: %v", seed, f.verdicts)
		}
	}
}

// Detection takes two seconds. A restarted replica is faster, because us/r0 tells it how long eu has been unreachable.
func TestObserverLearnsFromLocalReplicasAfterRestart(t *testing.T) {
	f := newSimNetwork(6, []string{"asia", "eu", "us"}, replicasEach(2))
	f.run(t, 10*time.Second)
	f.down[NodeName{"eu", "r0"}], f.down[NodeName{"eu", "r1"}] = true, true
	f.run(t, 10*time.Second)
	recreated := NodeName{"us", "r1"}
	var targets []target
	for n := range f.observers {
		targets = append(targets, target{NodeName: n})
	}
	o := newObserver(recreated, verdict.Standard(), f.rng.Uint64)
	o.setPeers(f.now, targets)
	o.tick, o.paused = f.now, f.now // a real observer's clock would start at zero, but the simulation's keeps running
	o.pauses[0] = verdict.Pause{From: f.now, To: f.now}
	f.observers[recreated], f.verdicts = o, nil
	f.run(t, time.Second)
	if len(f.verdicts) != 1 || f.verdicts[0] != "us/r1 finds eu silent" {
		t.Errorf("expected the new one to find eu silent within a second, and no other verdict, found %v", f.verdicts)
	}
}

// Each replica in turn is paused for twice the detection time. It must not blame other regions for what it did not hear meanwhile.
func TestObserverReportsNoFailureAfterPause(t *testing.T) {
	f := newSimNetwork(3, []string{"asia", "eu", "us"}, replicasEach(2))
	f.loss = 0.2
	for _, n := range f.names() {
		f.run(t, 10*time.Second)
		f.down[n] = true
		f.run(t, 4*time.Second)
		f.down[n] = false
		f.run(t, 5*time.Second)
	}
	if len(f.verdicts) != 0 {
		t.Errorf("false verdicts: %v", f.verdicts)
	}
}

// Region b stops answering heartbeats. Data on its replication stream to a still proves to a that b is alive.
func TestObserverUsesStreamEvidence(t *testing.T) {
	f := newSimNetwork(anySeed, []string{"a", "b", "c"}, replicasEach(1))
	f.run(t, 3*time.Second)
	f.down[NodeName{"b", "r0"}] = true
	f.stream = func(n NodeName, region string) time.Duration {
		if n.Region == "a" && region == "b" {
			return f.now
		}
		return verdict.Never
	}
	f.run(t, 4*time.Second)
	if len(f.verdicts) != 1 || f.verdicts[0] != "c/r0 finds b silent" {
		t.Fatalf("while its stream brings bytes to a, only c should find b silent, found %v", f.verdicts)
	}
	f.stream = func(NodeName, string) time.Duration { return verdict.Never }
	f.run(t, idleTickPeriod)
	if len(f.verdicts) != 2 || f.verdicts[1] != "a/r0 finds b silent" {
		t.Errorf("when that no longer counts, a should at once find b silent, found %v", f.verdicts)
	}
}

func TestHeartbeatsAreSharedByLiveReplicas(t *testing.T) {
	f := newSimNetwork(4, []string{"eu", "us"}, replicasEach(3))
	us, eu := NodeName{"us", "r0"}, "eu"
	rate := func() float64 {
		const seconds = 3
		f.run(t, 6*time.Second)
		sent, _ := f.observers[us].regions[eu].window.Sum(f.now, seconds*time.Second)
		return float64(sent) / seconds
	}
	if got := rate(); got < 4 || got > 6 {
		t.Errorf("one of three sends %.1f a second, want 5", got)
	}
	f.down[NodeName{"us", "r1"}], f.down[NodeName{"us", "r2"}] = true, true
	if got := rate(); got < 14 || got > 16 {
		t.Errorf("alone it sends %.1f a second, want 15", got)
	}
	if f.observers[us].alive("r1", f.now) {
		t.Error("a dead sibling counts as alive")
	}
}

func TestSkewAndRoundTripTimeAreMeasured(t *testing.T) {
	f := newSimNetwork(5, []string{"eu", "us"}, replicasEach(1))
	us, eu := NodeName{"us", "r0"}, NodeName{"eu", "r0"}
	f.clocks[eu] = time.Hour
	f.run(t, 5*time.Second)
	m := f.observers[us].members(f.now)[0]
	if (m.Skew - time.Hour).Abs() > 50*time.Millisecond {
		t.Errorf("skew is %v, want an hour", m.Skew)
	}
	if m.RTT < 2*oneWay || m.RTT > 2*oneWay+3*tickPeriod || m.State != MemberAlive {
		t.Errorf("got %+v, want a live member whose round-trip time is twice the packet delay", m)
	}
	changes := f.observers[us].rtts(f.now)
	if len(changes) != 1 || len(f.observers[us].rtts(f.now)) != 0 {
		t.Errorf("published %v, want one change, once", changes)
	}
}

func TestPeerAcceptsOnlyMatchingReplyOnce(t *testing.T) {
	p := newPeer(target{NodeName: someNode})
	const wallClock, nonce = 100, 7
	q, _ := p.send(time.Second, wallClock, nonce)
	good := heartbeatReply{Seq: q.Seq, Nonce: nonce, Sent: wallClock, Received: 150, Answered: 160}
	forged := good
	forged.Nonce = nonce + 1
	if _, ok := p.answer(2*time.Second, 200, forged); ok {
		t.Error("a forged answer counts")
	}
	if rtt, ok := p.answer(11*time.Second, 200, good); !ok || rtt != 10*time.Second || p.lastHeard != 11*time.Second {
		t.Errorf("got %v, %v, want an answer after ten seconds to be accepted", rtt, ok)
	}
	if p.rtt.estimate() != 0 {
		t.Error("a late answer changed the round-trip time")
	}
	if _, ok := p.answer(12*time.Second, 200, good); ok {
		t.Error("a replayed answer counts")
	}
}

func TestObserverIgnoresReplayedRequest(t *testing.T) {
	o := newObserver(NodeName{"eu", "r0"}, verdict.Standard(), func() uint64 { return 1 })
	o.setPeers(0, []target{{NodeName: NodeName{"eu", "r1"}}})
	q := heartbeatRequest{From: NodeName{"eu", "r1"}, Sent: 5}
	o.request(time.Second, 0, q)
	if !o.alive("r1", time.Second) {
		t.Error("the sender of a request is not considered alive")
	}
	o.request(time.Minute, 0, q)
	if o.alive("r1", time.Minute) {
		t.Error("a replayed request keeps its sender alive")
	}
}

func TestObserverForgetsRemovedRegion(t *testing.T) {
	o := newObserver(NodeName{"us", "r0"}, verdict.Standard(), func() uint64 { return 1 })
	o.setPeers(0, []target{{NodeName: NodeName{"eu", "r0"}}, {NodeName: NodeName{"us", "r1"}}})
	o.setPeers(0, nil)
	if reach, _ := o.detectFailures(time.Second, func(string) (time.Duration, bool) { return 0, true }); len(reach.Silent) != 0 || reach.Isolated {
		t.Errorf("got %+v, want no regions and no isolation", reach)
	}
}
