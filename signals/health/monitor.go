package health

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

const (
	// The checks run again after restFactor times as long as they took, or after changeFactor times as long if the
	// catalog has changed, within these bounds. That limits their share of the time to one or two percent.
	restFactor, changeFactor     = 100, 50
	minRestPause, minChangePause = 2 * time.Second, 200 * time.Millisecond
	maxPause                     = 10 * time.Second

	// While nobody asks, the checks run after idleFactor times as long as they took, within these bounds. For scrapedFor
	// after a scrape the pause is short enough that the next scrape finds a current result.
	idleFactor      = 1000
	minIdlePause    = 10 * time.Second
	maxScrapedPause = 15 * time.Second
	maxIdlePause    = 5 * time.Minute
	scrapedFor      = 10 * time.Minute
	// The pause is as short for disturbedFor after an outage has begun or ended.
	disturbedFor = time.Minute
	// idlePoll is how often the monitor looks whether that pause is over. A poll may be early by idleSlack.
	idlePoll, idleSlack = 5 * time.Second, time.Second

	// Callers wait for running checks until these have run for so long. They wait longer if the alternative is an
	// unknown result. Checks that wait for an unreachable replica go on without them.
	patience, firstPatience = 250 * time.Millisecond, time.Second

	// After a change of the catalog, a result is kept for evaluateFactor times as long as it took to evaluate.
	evaluateFactor = 20
	// maxResultAge is how long a result is kept without a change, so that it notices an examination getting old.
	maxResultAge = time.Second
)

// Monitor keeps the latest [Result] for all callers. It is safe for concurrent use.
type Monitor struct {
	catalog *catalog.Catalog
	watch   *catalog.Watch
	wake    chan struct{}

	mu          sync.Mutex
	examination *Examination
	// requested is when the checks were last asked for, and finished is closed when those end. It is nil if they have.
	requested time.Time
	finished  chan struct{}
	// asked and scraped are the times of the last call of Current, and of the last scrape.
	asked, scraped time.Time
	// took has the durations of the last two examinations. The shorter one counts, so that one delay has no effect.
	took [2]time.Duration
	// unexamined and unevaluated are true if the catalog has changed since then.
	unexamined, unevaluated bool

	// lost are the problems of lost regions at lostAt, and disturbed is when an outage last began or ended.
	lost              []*pb.Problem
	lostAt, disturbed time.Time

	result       *Result
	evaluated    time.Time
	evaluateTook time.Duration

	history history
	log     *problemLog
}

// NewMonitor returns a monitor, whose results are unknown until [Monitor.Run] runs. It logs when problems begin and end.
func NewMonitor(c *catalog.Catalog, log *slog.Logger) *Monitor {
	return &Monitor{catalog: c, watch: c.Watch(), wake: make(chan struct{}, 1), log: newProblemLog(log)}
}

// Run calls examine whenever a new examination is due, until ctx ends.
func (m *Monitor) Run(ctx context.Context, examine func(context.Context) *Examination) error {
	defer m.watch.Close()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-wait.NextPoll(ctx, idlePoll):
			m.mu.Lock()
			m.startAfter(m.idlePause())
			m.mu.Unlock()
			continue
		case <-m.wake:
		}
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, MaxAge) // a later result would be too old to use
		e := examine(limited)
		cancel()

		m.mu.Lock()
		m.keep(e)
		m.took = [2]time.Duration{time.Since(began), m.took[0]}
		close(m.finished)
		m.finished = nil
		m.mu.Unlock()
	}
}

// Current returns the health. It starts the checks if they are due, and waits for them briefly.
func (m *Monitor) Current(ctx context.Context) *Result {
	if finished, limit := m.request(); finished != nil && limit > 0 {
		select {
		case <-finished:
		case <-ctx.Done():
		case <-time.After(limit):
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.latest()
}

// scrape returns the health without waiting for the checks.
func (m *Monitor) scrape() *Result {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.scraped = time.Now()
	m.startAfter(m.idlePause())
	return m.latest()
}

// IsWatched reports whether a caller has asked for the health recently. Scrapes do not count.
func (m *Monitor) IsWatched() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.asked) < MaxAge
}

// latest evaluates the last examination. The caller must hold the lock.
func (m *Monitor) latest() *Result {
	m.noteChanges()
	age := time.Since(m.evaluated)
	if m.result == nil || age >= maxResultAge || m.unevaluated && age >= evaluateFactor*m.evaluateTook {
		began := time.Now()
		m.result = m.evaluate(m.examination)
		m.unevaluated = false
		m.evaluated, m.evaluateTook = began, min(time.Since(began), maxResultAge/evaluateFactor)
	}
	return m.result
}

// Record returns the health according to an examination that the caller has made, and shares it with the others.
func (m *Monitor) Record(e *Examination) *Result {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.keep(e)
	return m.evaluate(e)
}

// request starts the checks if they are due. It returns the channel of the running ones, and how long to wait for them.
func (m *Monitor) request() (finished <-chan struct{}, limit time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.noteChanges()
	took := min(m.took[0], m.took[1])
	pause := max(restFactor*took, minRestPause)
	if m.unexamined {
		pause = max(changeFactor*took, minChangePause)
	}
	m.startAfter(min(pause, maxPause))
	isFirst := time.Since(m.asked) >= MaxAge
	m.asked = time.Now()
	if isFirst || m.examination == nil || time.Since(m.examination.Began) >= MaxAge {
		return m.finished, firstPatience - time.Since(m.requested)
	}
	return m.finished, patience - time.Since(m.requested)
}

// idlePause is the time between the checks that nobody has asked for. The caller must hold the lock.
func (m *Monitor) idlePause() time.Duration {
	longest := maxIdlePause
	if time.Since(m.scraped) < scrapedFor || time.Since(m.disturbed) < disturbedFor {
		longest = maxScrapedPause
	}
	return min(max(idleFactor*min(m.took[0], m.took[1]), minIdlePause), longest) - idleSlack
}

// startAfter starts the checks, unless they run or have started within the pause. The caller must hold the lock.
func (m *Monitor) startAfter(pause time.Duration) {
	if m.finished == nil && time.Since(m.requested) >= pause {
		m.noteChanges()
		m.requested = time.Now()
		m.finished = make(chan struct{})
		m.unexamined = false
		m.wake <- struct{}{}
	}
}

func (m *Monitor) noteChanges() {
	select {
	case <-m.watch.Changed():
		m.watch.Take()
		m.unexamined, m.unevaluated = true, true
	default:
	}
}

// keep stores an examination, unless one that began later has overtaken it.
func (m *Monitor) keep(e *Examination) {
	if m.examination == nil || !e.Began.Before(m.examination.Began) {
		m.examination, m.result = e, nil
		m.record(e, e.Began)
	}
}

// record notes in the history and in the log which problems exist at a time. The caller must hold the lock.
func (m *Monitor) record(e *Examination, at time.Time) {
	problems := m.withLatestLosses(e).warningsAndErrors()
	m.history.note(at, problems)
	m.log.note(at, len(e.Regions)+e.ReplicaCount, problems)
}

// evaluate returns the health according to an examination, which may be nil. The caller must hold the lock.
func (m *Monitor) evaluate(e *Examination) *Result {
	return Evaluate(Input{
		Now:         time.Now(),
		Examination: m.withLatestLosses(e),
		LostRegions: m.lost,
		Conditions:  m.catalog.Conditions(),
		Services:    m.catalog.Services(),
	})
}
