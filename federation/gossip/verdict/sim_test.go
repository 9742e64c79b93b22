package verdict_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
	"github.com/federator/federator/test/support/suite"
)

// In the simulation, region A observes regions B and C. Each has three replicas. Every replica of A sends five heartbeats per
// second to each of the two regions, in round-robin order, and asks the other replicas of A for their observations equally often.
// 20 % of all packets are lost. The tests check the decisions of A's first replica.
const (
	replicas = 3
	observed = 2
	period   = 200 * time.Millisecond
	rtt      = 120 * time.Millisecond
)

// allPaths counts the paths from A's replicas to those of B and C, and the paths within A.
const allPaths = replicas*observed*replicas + replicas

// losses decides whether a round trip over a path succeeds. There is a path per
// pair of replicas.
type losses interface {
	arrives(path int, at time.Duration) bool
}

// independent drops each packet independently of the others.
type independent struct {
	rng         *rand.Rand
	successRate float64 // share of round trips that succeed
}

func (l *independent) arrives(int, time.Duration) bool { return l.rng.Float64() < l.successRate }

// bursts is the Gilbert-Elliott model in continuous time: each direction of each
// path changes between a good state that loses nothing and a bad one that loses
// everything.
type bursts struct {
	rng       *rand.Rand
	good, bad time.Duration // the mean duration of each state
	chains    [][2]chain
}

type chain struct {
	bad   bool
	until time.Duration
}

func newBursts(rng *rand.Rand, loss float64, meanBurst time.Duration, paths int) *bursts {
	return &bursts{
		rng:    rng,
		bad:    meanBurst,
		good:   time.Duration(float64(meanBurst) * (1 - loss) / loss),
		chains: make([][2]chain, paths),
	}
}

func (l *bursts) arrives(path int, at time.Duration) bool {
	c := &l.chains[path%len(l.chains)]
	return l.passes(&c[0], at) && l.passes(&c[1], at+rtt/2)
}

func (l *bursts) passes(c *chain, at time.Duration) bool {
	for c.until <= at {
		c.bad = !c.bad
		mean := l.good
		if c.bad {
			mean = l.bad
		}
		c.until += time.Duration(l.rng.ExpFloat64() * float64(mean))
	}
	return !c.bad
}

// observation is what one replica of A has seen of one region.
type observation struct {
	window   verdict.Window
	evidence time.Duration
	arriving []time.Duration // the arrival times of the replies in flight, in order
	target   int
}

func (e *observation) deliver(now time.Duration) {
	for len(e.arriving) > 0 && e.arriving[0] <= now {
		e.window.Answer(e.arriving[0])
		e.evidence = e.arriving[0]
		e.arriving = append(e.arriving[:0], e.arriving[1:]...)
	}
}

// peerReport is another local replica's report about one region.
type peerReport struct {
	at, evidence time.Duration
	window       verdict.Window // at the time of the report
}

// countedPause is the most that a pause adds to the running time.
const countedPause = 200 * time.Millisecond

type outage struct {
	region     int
	start, end time.Duration
}

type simulation struct {
	rules        verdict.Rules
	loss         losses
	observations [replicas][observed]observation
	reports      [replicas][observed]peerReport // what the other local replicas have reported to replica 0
	credit       float64                        // heartbeats that replica 0 sends in place of dead local replicas
	states       []verdict.State
	outages      []outage // in order, not overlapping
	pauses       []outage // the future pauses of replica 0
	over         int      // the number of outages that have ended
	heartbeats   int
}

type result struct {
	falseVerdicts, isolations         int
	detectedOutages, missedOutages    int
	slowestDetection, slowestRecovery time.Duration
}

func newSimulation(loss losses) *simulation {
	return &simulation{rules: verdict.Standard(), loss: loss, states: make([]verdict.State, observed)}
}

// run simulates until end.
func (s *simulation) run(end time.Duration) result {
	var res result
	var seen, back bool // whether the current outage and its recovery were detected
	next := 0
	var stoodStill, judged time.Duration
	for now := period; now < end; now += period {
		if p, ok := s.pausedAt(now); ok {
			stoodStill += max(0, p.end-now-countedPause)
			now = p.end.Truncate(period) + period
			s.lateAnswers(now)
		}
		s.exchange(now)
		for _, at := range []time.Duration{now + period/2, now + period} {
			var isolated bool
			if s.suspicious(at) {
				// Only a region in trouble is judged, so the running time is that since the last judgement, without the pauses.
				observer := verdict.Observer{Now: at, Ran: at - stoodStill - judged, Sibling: s.lastSiblingReport()}
				judged += observer.Ran
				s.states, isolated = s.rules.Judge(observer, s.links(at), s.states)
			}
			if isolated {
				res.isolations++
			}
			var o *outage
			if next < len(s.outages) {
				o = &s.outages[next]
			}
			for r, st := range s.states {
				inOutage := o != nil && o.region == r && at >= o.start
				if st.Silent && !inOutage {
					res.falseVerdicts++
				}
			}
			if o == nil || at < o.start {
				continue
			}
			if s.states[o.region].Silent && !seen {
				seen = true
				res.detectedOutages++
				res.slowestDetection = max(res.slowestDetection, at-o.start)
			}
			if seen && !back && at > o.end && !s.states[o.region].Silent {
				back = true
				res.slowestRecovery = max(res.slowestRecovery, at-o.end)
			}
			if at > o.end+30*time.Second {
				if !seen {
					res.missedOutages++
				}
				next, seen, back = next+1, false, false
			}
		}
	}
	return res
}

func (s *simulation) pausedAt(now time.Duration) (outage, bool) {
	if len(s.pauses) == 0 || now < s.pauses[0].start {
		return outage{}, false
	}
	p := s.pauses[0]
	s.pauses = s.pauses[1:]
	return p, true
}

// lateAnswers delivers the replies that waited in the socket's buffer during a pause. The other local replicas kept running.
func (s *simulation) lateAnswers(now time.Duration) {
	for r := range s.observations[0] {
		for k := range s.observations[0][r].arriving {
			s.observations[0][r].arriving[k] = now
		}
	}
	for i := 1; i < replicas; i++ {
		for r := range s.observations[i] {
			s.observations[i][r].deliver(now)
			s.observations[i][r].evidence = now - period
		}
	}
}

// exchange sends the heartbeats of one period.
func (s *simulation) exchange(now time.Duration) {
	own := s.share(now)
	for i := range s.observations {
		n := 1
		if i == 0 {
			n = own
		}
		for k := range n {
			for r := range s.observations[i] {
				s.heartbeat(i, r, now+time.Duration(i)*33*time.Millisecond+time.Duration(k)*60*time.Millisecond)
			}
		}
		if i > 0 && s.loss.arrives(replicas*observed*replicas+i, now) {
			s.listen(i, now)
		}
	}
}

// share is how many heartbeats replica 0 sends in this period: the region's fifteen a second, divided by the replicas that it
// believes alive.
func (s *simulation) share(now time.Duration) int {
	living := 1
	for i := 1; i < replicas; i++ {
		if now-s.reports[i][0].at < 1200*time.Millisecond {
			living++
		}
	}
	s.credit += float64(replicas) / float64(living)
	n := int(s.credit)
	s.credit -= float64(n)
	return n
}

func (s *simulation) heartbeat(i, r int, at time.Duration) {
	e := &s.observations[i][r]
	e.deliver(at)
	e.window.Send(at)
	s.heartbeats++
	e.target = (e.target + 1) % replicas
	if !s.down(r, at) && s.loss.arrives((i*observed+r)*replicas+e.target, at) {
		e.arriving = append(e.arriving, at+rtt)
	}
}

// listen receives the observations of local replica i.
func (s *simulation) listen(i int, now time.Duration) {
	for r := range s.observations[i] {
		e := &s.observations[i][r]
		e.deliver(now)
		s.reports[i][r] = peerReport{at: now, evidence: e.evidence, window: e.window}
	}
}

func (s *simulation) lastSiblingReport() time.Duration {
	last := verdict.Never
	for i := 1; i < replicas; i++ {
		last = max(last, s.reports[i][0].at)
	}
	return last
}

func (s *simulation) down(region int, at time.Duration) bool {
	for s.over < len(s.outages) && at >= s.outages[s.over].end+time.Second {
		s.over++
	}
	if s.over == len(s.outages) {
		return false
	}
	o := s.outages[s.over]
	return o.region == region && o.start <= at && at < o.end
}

// suspicious reports whether any region could change its state. The simulation skips failure detection otherwise, to save time.
func (s *simulation) suspicious(now time.Duration) bool {
	for r := range s.states {
		last := verdict.Never
		s.observations[0][r].deliver(now)
		last = max(last, s.observations[0][r].evidence)
		for i := 1; i < replicas; i++ {
			last = max(last, s.reports[i][r].evidence)
		}
		if s.states[r].Silent || now-last >= s.rules.Silence {
			return true
		}
	}
	return false
}

func (s *simulation) links(now time.Duration) []verdict.Link {
	links := make([]verdict.Link, observed)
	for r := range links {
		e := &s.observations[0][r]
		l := verdict.Link{Evidence: e.evidence, Synced: true}
		for i := 1; i < replicas; i++ {
			l.Evidence = max(l.Evidence, s.reports[i][r].evidence)
		}
		l.BackSent, l.BackAnswered = e.window.Sum(now, s.rules.Back)
		l.Sent = s.rules.SentSince(&e.window, now, l.Evidence)
		for i := 1; i < replicas; i++ {
			h := &s.reports[i][r]
			if now-h.at < time.Second {
				sent, answered := h.window.Sum(h.at, s.rules.Back)
				l.Sent += s.rules.ShareSince(sent, now, l.Evidence)
				l.BackSent += sent
				l.BackAnswered += answered
			}
		}
		links[r] = l
	}
	return links
}

// simulatedTime is how long to simulate: 30 days, or six hours under the race detector
// or -short.
func simulatedTime() time.Duration {
	if raceEnabled || testing.Short() {
		return 6 * time.Hour
	}
	return 30 * 24 * time.Hour
}

// everyTwoHours returns outages of region B at random times, each of 20 s.
func everyTwoHours(rng *rand.Rand, end time.Duration) []outage {
	var list []outage
	for at := time.Hour; at+time.Minute < end; at += time.Hour + time.Duration(rng.Int64N(int64(2*time.Hour))) {
		list = append(list, outage{start: at, end: at + 20*time.Second})
	}
	return list
}

// Under constant 20% packet loss, a region really fails about every two hours. Each outage must be detected within three
// seconds, and the loss alone must never make a region look unreachable.
func TestJudgeOverThirtyDaysOfPacketLoss(t *testing.T) {
	suite.Full.Require(t)
	const seed = 20261122
	models := []struct {
		name string
		loss func(*rand.Rand) losses
	}{
		{"each packet lost alone with 20 %", func(rng *rand.Rand) losses {
			return &independent{rng: rng, successRate: 0.8 * 0.8} // both the request and the reply must arrive
		}},
		{"bursts of 300 ms on each path, 20 % on average", func(rng *rand.Rand) losses {
			return newBursts(rng, 0.2, 300*time.Millisecond, allPaths)
		}},
	}
	for _, m := range models {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(seed, 1))
			end := simulatedTime()
			s := newSimulation(m.loss(rng))
			s.outages = everyTwoHours(rng, end)
			want := len(s.outages)
			res := s.run(end)
			t.Logf("seed %d: %v, %d heartbeats, %d real losses, slowest seen after %v, slowest back after %v",
				seed, end, s.heartbeats, want, res.slowestDetection, res.slowestRecovery)
			if res.falseVerdicts != 0 || res.isolations != 0 {
				t.Errorf("%d false verdicts, %d false isolations, want none", res.falseVerdicts, res.isolations)
			}
			if res.detectedOutages != want || res.slowestDetection > 3*time.Second {
				t.Errorf("saw %d of %d losses, the slowest after %v; want all within 3s", res.detectedOutages, want, res.slowestDetection)
			}
		})
	}
}

// The observer's process is paused again and again, under 20% packet loss in bursts. No region fails, so the observer must never
// report a region as unreachable, or itself as isolated.
func TestObserverPausesCauseNoVerdict(t *testing.T) {
	const seed = 7
	for _, tt := range []struct {
		name    string
		longest time.Duration
		apart   time.Duration
	}{
		{"up to 12 s", 12 * time.Second, 20 * time.Second},
		{"short ones, one after the other", 300 * time.Millisecond, 600 * time.Millisecond},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(seed, 2))
			end := simulatedTime() / 6
			s := newSimulation(newBursts(rng, 0.2, 300*time.Millisecond, allPaths))
			const shortest = 260 * time.Millisecond // a little more than countedPause
			for at := 10 * time.Second; at+time.Minute < end; {
				p := outage{start: at, end: at + shortest + time.Duration(rng.Int64N(int64(tt.longest-shortest)))}
				s.pauses = append(s.pauses, p)
				at = p.end + tt.apart/2 + time.Duration(rng.Int64N(int64(tt.apart)))
			}
			n := len(s.pauses)
			res := s.run(end)
			t.Logf("seed %d: %d pauses", seed, n)
			if res.falseVerdicts != 0 || res.isolations != 0 {
				t.Errorf("%d false verdicts and %d isolations after %d pauses, want none", res.falseVerdicts, res.isolations, n)
			}
		})
	}
}
