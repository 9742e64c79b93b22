package probe

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

// Flip is a change of one endpoint's health.
type Flip struct {
	Key
	// Health is [catalog.Degraded] for a pause, and [catalog.Unreached] for an unhealthy endpoint that accepts no connection.
	Health catalog.Health
	// Err is the result of the probe that has caused the change.
	Err error
}

// Options are what a [Prober] needs.
type Options struct {
	// Once makes one probe; usually [Checker.Once].
	Once func(context.Context, Target) error
	// Flip is called for every health change, from one goroutine. No probe starts while it runs.
	Flip func(Flip)
	// QuietStart logs the first result of a target at the debug level.
	QuietStart bool
	// Concurrency limits the probes in flight; 0 means 256.
	Concurrency int
	// PerSecond limits the probes that start; 0 means no limit. The excess waits, and starts in groups.
	PerSecond int
	// Rand provides the start offsets and the jitter.
	Rand *rand.Rand
	Log  *slog.Logger
	// Metrics is where the prober's metrics are registered; nil for none.
	Metrics prometheus.Registerer
}

// Prober probes a changing set of targets.
type Prober struct {
	opt     Options
	metrics *metrics
	wake    chan struct{}
	results chan result
	warn    rate.Sometimes // limits the log lines about local errors
	atOnce  *rate.Limiter  // limits the first probes that are not spread
	pace    *rate.Limiter  // applies [Options.PerSecond]
	kept    atomic.Int32   // counts the probes whose connection may stay open

	mu      sync.Mutex
	targets map[Key]*probed
	queue   queue
	// nextGroup is when probes may start again, after pace has refused one.
	nextGroup time.Time
}

// probed is a target in the Prober. One that has been replaced or removed is
// dead: results that still come in for it are dropped.
type probed struct {
	Target
	State
	due     time.Time // zero while a probe is in flight
	index   int       // in the queue
	dead    bool
	hurried time.Time // when a closed connection last made a probe due
	isEarly bool      // that probe has no result yet
	// isUnreached is true if the latest failure got no connection.
	isUnreached bool
	// hasResult is false while State is only the health that the target was started with.
	hasResult bool
	// These say whether a connection may stay open; see keep.go.
	isConcurrent atomic.Bool
	failedTrial  atomic.Pointer[time.Time]
}

type result struct {
	target  *probed
	started time.Time
	err     error
	local   bool // err says nothing about the endpoint
}

// New returns a Prober without targets; see [Prober.Update].
func New(opt Options) *Prober {
	opt.Concurrency = cmp.Or(opt.Concurrency, 256)
	return &Prober{
		opt:     opt,
		metrics: newMetrics(opt.Metrics),
		wake:    make(chan struct{}, 1),
		results: make(chan result),
		warn:    rate.Sometimes{Interval: 10 * time.Second},
		atOnce:  rate.NewLimiter(firstProbesPerSecond, firstProbesPerSecond),
		pace:    rate.NewLimiter(cmp.Or(rate.Limit(opt.PerSecond), rate.Inf), opt.PerSecond),
		targets: map[Key]*probed{},
	}
}

// Update sets the given targets, and removes those of stale that are not among them. It may be called before or during Run, and
// its cost does not depend on the other targets. An unchanged target keeps its state and schedule. A new or changed one starts with
// its last published health, as returned by known, so that a change of the health owner changes no health. If known is nil, it starts
// as [catalog.Unknown].
func (p *Prober) Update(stale []Key, targets []Target, known func(Key) catalog.Health) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, kept := time.Now(), make(map[Key]bool, len(targets))
	for _, t := range targets {
		kept[t.Key] = true
		if old := p.targets[t.Key]; old == nil || old.Target != t {
			p.remove(t.Key)
			p.targets[t.Key] = p.start(t, known, now)
			heap.Push(&p.queue, p.targets[t.Key])
		}
	}
	for _, key := range stale {
		if !kept[key] {
			p.remove(key)
		}
	}
	p.metrics.targets.Set(float64(len(p.targets)))
	wait.Wake(p.wake)
}

// firstProbesPerSecond is how many new targets get their first probe at once.
const firstProbesPerSecond = 50

// start schedules the first probe of a target: at once, or at a random time within its interval if many are new.
func (p *Prober) start(t Target, known func(Key) catalog.Health, now time.Time) *probed {
	var spread time.Duration
	if !p.atOnce.AllowN(now, 1) {
		spread = time.Duration(p.opt.Rand.Int64N(int64(max(t.Check.Interval, 1))))
	}
	next := &probed{Target: t, due: now.Add(spread)}
	if known != nil {
		switch h := known(t.Key); h {
		case catalog.Healthy, catalog.Unhealthy:
			next.Health = h
		case catalog.Unreached:
			next.Health = catalog.Unhealthy
			next.isUnreached = true
		}
	}
	return next
}

func (p *Prober) remove(key Key) {
	t := p.targets[key]
	if t == nil {
		return
	}
	if !t.due.IsZero() {
		heap.Remove(&p.queue, t.index)
	}
	t.dead = true
	delete(p.targets, key)
}

// health returns the value for [Flip.Health].
func (t *probed) health() catalog.Health {
	if t.Health == catalog.Unhealthy && t.isUnreached {
		return catalog.Unreached
	}
	return t.Health
}

// Health returns what the Prober knows of an endpoint, as in a [Flip], and whether it probes it.
func (p *Prober) Health(key Key) (catalog.Health, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.targets[key]
	if t == nil {
		return catalog.Unknown, false
	}
	return t.health(), true
}

// IsSettled reports whether the latest probe of an endpoint agrees with its health. That is not so before the first probe,
// or while a change has not reached its threshold.
func (p *Prober) IsSettled(key Key) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.targets[key]
	return t != nil && t.isSettled()
}

// AllSettled reports whether [Prober.IsSettled] holds for every target.
func (p *Prober) AllSettled() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.targets {
		if !t.isSettled() {
			return false
		}
	}
	return true
}

func (t *probed) isSettled() bool { return t.hasResult && t.Against == 0 }

// Run probes until ctx ends, and then waits for the probes in flight, which ctx
// cuts short. It returns nil.
func (p *Prober) Run(ctx context.Context) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var probes sync.WaitGroup
	defer probes.Wait()
	clock := wait.ClockOf(ctx)
	inFlight := 0
	for ctx.Err() == nil {
		for inFlight < p.opt.Concurrency {
			t := p.next(time.Now(), timer, clock)
			if t == nil {
				break
			}
			inFlight++
			probes.Go(func() { p.probe(ctx, t) })
		}
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-p.wake:
		case r := <-p.results:
			inFlight--
			p.fold(ctx, r)
		}
	}
	for ; inFlight > 0; inFlight-- {
		<-p.results
	}
	return nil
}

// groupEvery is the interval between the groups of probes that had to wait. A probe in a group costs a fraction of a single one,
// which finds the processor's caches cold.
const groupEvery = 500 * time.Millisecond

// next takes a target that is due off the queue, or returns nil and sets the
// timer to when one will be.
func (p *Prober) next(now time.Time, timer *time.Timer, clock *wait.Clock) *probed {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 {
		return nil // a result or Replace comes first
	}
	due := wait.Latest(p.queue[0].due, p.nextGroup)
	if !due.After(now) && !p.pace.AllowN(now, 1) {
		p.nextGroup = clock.NearestTick(now.Add(groupEvery))
		due = p.nextGroup
	}
	if due.After(now) {
		timer.Reset(due.Sub(now))
		return nil
	}
	t := heap.Pop(&p.queue).(*probed)
	t.due = time.Time{} // in flight
	return t
}

// fold processes one result: it reports a health change, if any, and schedules the next probe.
func (p *Prober) fold(ctx context.Context, r result) {
	if ctx.Err() != nil {
		return
	}
	p.metrics.observe(r)
	if r.local {
		p.warn.Do(func() {
			p.opt.Log.Error("health checks cannot run because of a problem on this machine; the endpoints keep their last state", "error", r.err)
		})
	}
	level := slog.LevelInfo
	if p.opt.QuietStart && r.target.Health == catalog.Unknown {
		level = slog.LevelDebug
	}
	flip, ok := p.advance(r, wait.ClockOf(ctx))
	if !ok {
		return
	}
	p.opt.Log.Log(ctx, level, "endpoint health changed", "cluster", flip.Set.Cluster, "service", flip.Set.Service,
		"endpoint", flip.Endpoint, "health", r.target.Health, "reason", flip.Err)
	p.opt.Flip(flip)
}

func (p *Prober) advance(r result, clock *wait.Clock) (Flip, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := r.target
	if t.dead {
		return Flip{}, false
	}
	flipped := !r.local && !errors.Is(r.err, ErrNoResult) && t.add(r.err)
	t.isEarly = false
	t.due = t.NextProbe(&t.Check, time.Now(), p.nextTurn(r.started, t.Check.Interval, clock))
	heap.Push(&p.queue, t)
	return Flip{Key: t.Key, Health: t.health(), Err: r.err}, flipped
}

// maxOnTicks is the most targets whose probes share wake-ups. More would delay other work when they start together.
const maxOnTicks = 1000

// nextTurn returns the time one interval after a probe's start, give or take 10 %. Waking an idle process costs more than a probe
// does, so the time is a tick of the replica's clock where that tolerance allows it. The caller holds the lock.
func (p *Prober) nextTurn(started time.Time, interval time.Duration, clock *wait.Clock) time.Time {
	jittered := func(spread time.Duration) time.Time {
		return started.Add(interval + time.Duration(p.opt.Rand.Int64N(int64(max(spread, 1)))) - spread/2)
	}
	if spread := interval/5 - wait.Tick; spread >= 0 && len(p.targets) <= maxOnTicks {
		return clock.NearestTick(jittered(spread))
	}
	return jittered(interval / 5)
}

// add adds the result of a probe, and reports whether that is a [Flip].
func (t *probed) add(err error) bool {
	before := t.health()
	isFirst := !t.hasResult
	t.hasResult = true
	if errors.Is(err, ErrUnproven) {
		t.State = State{}
		return isFirst || before != catalog.Unknown
	}
	if err != nil {
		t.isUnreached = !HasConnected(err)
	}
	if err != nil && t.isEarly && t.Check.UnhealthyThreshold == 1 { // the check itself would rarely have met a quick restart
		err = errEarly
	}
	t.State, _ = FoldError(t.State, err, &t.Check, time.Now())
	return t.health() != before
}

// queue orders targets by when they are due.
type queue []*probed

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].due.Before(q[j].due) }

func (q queue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

func (q *queue) Push(x any) {
	t := x.(*probed)
	t.index, *q = len(*q), append(*q, t)
}

func (q *queue) Pop() any {
	old := *q
	last := old[len(old)-1]
	old[len(old)-1] = nil
	*q = old[:len(old)-1]
	return last
}
