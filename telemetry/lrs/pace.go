package lrs

import (
	"maps"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
)

const (
	// Most of the cost of a load report is that of waking up for a message. Clients therefore use
	// the fast interval only if a decision depends on their reports. Any five seconds hold the same
	// number of reports at either interval, which keeps rates steady.
	fastReports, slowReports = time.Second, 2500 * time.Millisecond
	// slowDownAfter is how long an identity keeps the fast interval without needing it.
	slowDownAfter = time.Minute
	// rememberCallsFor is how long an identity counts as a caller of a service after its last request.
	rememberCallsFor = 10 * time.Minute
	// An identity that calls more services than maxRememberedCalls keeps the fast interval.
	maxRememberedCalls = 256
	ReviewPaceEvery    = 200 * time.Millisecond
)

// reportPacer chooses the interval of load reports for each identity. It does not decide by
// stream, because the interval must be known before a stream's first report.
type reportPacer struct {
	restarted restartedStreams

	mu      sync.Mutex
	callers map[string]*reportingCaller
}

type reportingCaller struct {
	called   map[catalog.ServiceName]time.Time
	streams  int
	leftAt   time.Time // when a stream last ended
	neededAt time.Time // when the fast interval was last needed
	interval time.Duration
	changed  chan struct{} // closed and replaced when the interval changes
}

// join registers a stream, which must call leave when it ends. A new identity starts with the fast
// interval, because the services that it calls are still unknown.
func (p *reportPacer) join(identity string, now time.Time) (leave func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.callers[identity]
	if c == nil {
		c = &reportingCaller{called: map[catalog.ServiceName]time.Time{}, neededAt: now, interval: fastReports, changed: make(chan struct{})}
		p.callers[identity] = c
	}
	c.streams++
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		c.streams = c.streams - 1
		c.leftAt = time.Now()
	}
}

// interval returns the interval of an identity that has joined, and a channel that closes when it changes.
func (p *reportPacer) interval(identity string) (time.Duration, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.callers[identity].interval, p.callers[identity].changed
}

// noteCalls remembers the services in a report.
func (p *reportPacer) noteCalls(report *Report, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.callers[report.Caller]
	if c == nil {
		return
	}
	for i := range report.Loads {
		service := report.Loads[i].Service
		if _, known := c.called[service]; known || len(c.called) < maxRememberedCalls {
			c.called[service] = now
		} else {
			c.neededAt = now
		}
	}
}

// review updates the intervals, and forgets the identities that have left.
func (p *reportPacer) review(known *catalog.Catalog, now time.Time) {
	p.restarted.sweep(now)
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.callers, func(_ string, c *reportingCaller) bool { return c.streams == 0 && now.Sub(c.leftAt) > slowDownAfter })
	if len(p.callers) == 0 {
		return
	}
	needsFast := fastReportsNeeded(known)
	for _, c := range p.callers {
		for service, at := range c.called {
			if now.Sub(at) > rememberCallsFor {
				delete(c.called, service)
			} else if needsFast(service) {
				c.neededAt = now
			}
		}
		interval := fastReports
		if now.Sub(c.neededAt) > slowDownAfter {
			interval = slowReports
		}
		if interval != c.interval {
			close(c.changed)
			c.interval = interval
			c.changed = make(chan struct{})
		}
	}
}

// fastReportsNeeded returns the test for services with failover on errors, or with a rollout or a
// drill that has not ended. The last two count while the regions still vote on them.
func fastReportsNeeded(known *catalog.Catalog) func(catalog.ServiceName) bool {
	needed := map[catalog.ServiceName]bool{}
	for _, d := range known.Drills() {
		if d.State != catalog.DrillEnded {
			needed[d.Scope.Service] = true
		}
	}
	if needed[catalog.ServiceName{}] {
		return func(catalog.ServiceName) bool { return true }
	}
	return func(name catalog.ServiceName) bool {
		if _, decided := needed[name]; !decided {
			s := known.Service(name)
			needed[name] = s != nil && s.Traffic.ServicePolicy().ErrorFailover != nil || known.RollingOut(name)
		}
		return needed[name]
	}
}
