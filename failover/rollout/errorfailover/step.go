package errorfailover

import (
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/signals/loadreport"
)

const (
	// confirmAfter is how much newer than a suspicion the other localities' reports must be.
	// Errors that begin everywhere at once take that long to show in all reports.
	confirmAfter = 1400 * time.Millisecond
	// confirmTimeout ends the wait for such reports.
	confirmTimeout = 4 * time.Second
	// A trial lasts at least minTrial, so that every client can report. After maxTrial a half-open
	// breaker decides on the requests that it has.
	minTrial, maxTrial = 2 * time.Second, 10 * time.Minute
)

// Input is what one step knows about one service.
type Input struct {
	Now     time.Time
	Service catalog.ServiceName
	Rule    traffic.ErrorFailoverRule
	// Serving lists, for each locality, the versions that have an available endpoint there.
	Serving map[catalog.Locality][]catalog.ServiceName
	// Reports returns what the clients in this region have reported about the service since a time.
	Reports func(since time.Time) loadreport.Rows
	// Summaries are those of the other regions. They serve only for comparison: errors that the
	// clients of another region report never move this region's traffic.
	Summaries []*loadreport.Summary
	// Recovering is true while clients may be missing from the reports, because a replica has restarted or failed.
	// A breaker then changes only on requests, and never on their absence.
	Recovering bool
}

// State is the state of one service's breakers in one client region. The zero value has all closed.
type State struct {
	// Breakers are those that are not closed, in the order of their localities. They are stored,
	// and are all that a new leader needs.
	Breakers []catalog.Breaker
	closed   map[catalog.Locality]history
	// audited are the changes that the audit trail has, and that could not be stored yet.
	audited []string
}

// history is what the leader remembers about a locality whose breaker is closed.
type history struct {
	// suspectedAt is when the error rate was found too high, and suspectedRate is that rate.
	suspectedAt   time.Time
	suspectedRate float64
	// closedAt is when the breaker last closed, after it had opened failures times in a row.
	closedAt time.Time
	failures uint32
	// alike is true if it closed because the errors followed the traffic to other localities.
	alike bool
}

// Closed is the state in a [Change] of a breaker that has closed. It is never stored.
const Closed catalog.BreakerState = "closed"

// Change is a breaker that has entered a new state.
type Change struct {
	catalog.Breaker
	Reason string
}

// Step returns the next state, and the changes that lead to it. It does not modify s.
func (s State) Step(in Input) (next State, changes []Change) {
	e := &evidence{in, map[time.Time]loadreport.Rows{}}
	next = State{closed: map[catalog.Locality]history{}}
	for at, h := range s.closed {
		if h.failures > 0 && in.Now.Sub(h.closedAt) < 2*in.Rule.MaxPause {
			next.closed[at] = history{closedAt: h.closedAt, failures: h.failures, alike: h.alike}
		}
	}
	apply := func(c Change) {
		if c.Reason != "" {
			changes = append(changes, c)
		}
		if c.State == Closed {
			next.closed[c.Locality] = history{closedAt: in.Now, failures: c.Failures, alike: c.Reason == reasonAlike}
		} else {
			next.Breakers = append(next.Breakers, c.Breaker)
		}
	}
	for _, b := range s.Breakers {
		apply(e.advance(b))
	}
	for _, at := range e.candidates() {
		hasBreaker := func(b catalog.Breaker) bool { return covers(b.Locality, at) }
		if slices.ContainsFunc(s.Breakers, hasBreaker) || len(next.Breakers) >= catalog.MaxBreakers {
			continue
		}
		h := next.closed[at]
		h.suspectedAt = s.closed[at].suspectedAt
		h.suspectedRate = s.closed[at].suspectedRate
		h.closedAt = wait.Latest(h.closedAt, next.closed[regionOf(at)].closedAt)
		if c, opens := e.watch(at, &h, s.Breakers); opens {
			apply(c)
		} else if h != (history{}) {
			next.closed[at] = h
		}
	}
	slices.SortFunc(next.Breakers, func(a, b catalog.Breaker) int { return a.Locality.Compare(b.Locality) })
	return next, changes
}

// candidates returns the localities whose breakers may have to leave the closed state.
func (e *evidence) candidates() []catalog.Locality {
	found := map[catalog.Locality]bool{}
	for _, r := range e.since(e.windowStart()) {
		if r.Errors > 0 {
			found[r.Locality] = true
		}
	}
	for _, region := range e.regionsToProbe(found) {
		found[region] = true
	}
	return slices.SortedFunc(maps.Keys(found), catalog.Locality.Compare)
}

// The reasons of changes.
const (
	reasonStandsOut    = "its error rate stands out"
	reasonNoComparison = "its error rate is high, and a trial will show whether the next locality does better"
	reasonPauseOver    = "the pause has ended"
	reasonStillFailing = "the trial requests failed"
	reasonRecovered    = "its requests succeed again"
	reasonAlike        = "the requests fail in other localities too"
	reasonNoReports    = "no requests to it are reported"
)

// watch examines a locality whose breaker is closed, and updates its history.
func (e *evidence) watch(at catalog.Locality, h *history, others []catalog.Breaker) (c Change, opens bool) {
	rows := e.latest(at, wait.Latest(e.windowStart(), h.closedAt))
	resting := h.alike && e.Now.Before(h.closedAt.Add(e.pause(h.failures)))
	if resting || !e.conclusive(rows) || len(e.alternatives(at, rows)) == 0 {
		h.suspectedAt = time.Time{}
		h.suspectedRate = 0
		return c, false
	}
	observed := loadreport.EqualWeight(rows, 1)
	if h.suspectedAt.IsZero() {
		h.suspectedAt = e.suspectedSince(at, others)
		h.suspectedRate = observed.ErrorRate
	}
	b := catalog.Breaker{Locality: at, Failures: h.failures, Observed: stored(observed)}
	confirmAt := h.suspectedAt.Add(confirmAfter)
	_, expected := e.best(at, rows, e.own(e.windowStart()), e.summarized(time.Time{}))
	best, known := e.best(at, rows, e.own(h.suspectedAt), e.summarized(confirmAt))
	switch {
	case expected && (e.Now.Before(confirmAt) || !known && e.Now.Sub(h.suspectedAt) < confirmTimeout):
		return c, false
	case known && (best.alike(h.suspectedRate) || !best.standsOut()):
		// Wait for the slower summaries too, because one of them may show a better locality.
		if e.Now.Sub(h.suspectedAt) >= confirmTimeout || !e.awaitsSummary(confirmAt) {
			h.suspectedAt, h.suspectedRate = e.Now, observed.ErrorRate
		}
		return c, false
	case !known || h.alike: // after the errors have followed the traffic once, only a trial counts
		b.State = catalog.BreakerProbing
		b.Since = e.Now
		b.TrialPercent = e.Rule.TrialPercent
		return Change{b, reasonNoComparison}, true
	}
	b.Elsewhere = stored(best.there)
	return e.open(b, reasonStandsOut), true
}

// advance examines a breaker that is not closed. The change has no reason if the state is the same.
func (e *evidence) advance(b catalog.Breaker) Change {
	switch {
	case len(e.since(e.windowStart())) == 0:
		return Change{Breaker: b} // it expires, unless the replicas are recovering
	case b.State == catalog.BreakerProbing:
		return e.advanceProbing(b)
	case e.errorsFollowed(&b):
		return e.close(b, reasonAlike)
	case b.State == catalog.BreakerHalfOpen:
		return e.advanceHalfOpen(b)
	case e.Now.Before(b.RetryAt):
		return Change{Breaker: b}
	}
	b.State = catalog.BreakerHalfOpen
	b.Since = e.Now
	b.RetryAt = time.Time{}
	b.TrialPercent = e.Rule.TrialPercent
	return Change{b, reasonPauseOver}
}

func (e *evidence) advanceProbing(b catalog.Breaker) Change {
	rows := e.latest(b.Locality, e.windowStart())
	next := b
	next.Observed = stored(loadreport.EqualWeight(rows, 1))
	best, known := e.best(b.Locality, rows, e.own(e.trialStart(b)))
	switch {
	case e.Recovering && !e.enough(rows.Total().Requests):
		return Change{Breaker: b}
	case len(rows) == 0:
		return e.close(next, reasonNoReports)
	case !e.failing(rows):
		return e.close(next, reasonRecovered)
	case !known:
		return Change{Breaker: b}
	}
	switch next.Elsewhere = stored(best.there); {
	case best.standsOut():
		return e.open(next, reasonStandsOut)
	case best.alike(best.here.ErrorRate):
		next.Failures++
		return e.close(next, reasonAlike)
	}
	return Change{Breaker: b}
}

func (e *evidence) advanceHalfOpen(b catalog.Breaker) Change {
	rows := e.latest(b.Locality, e.trialStart(b))
	age := e.Now.Sub(b.Since)
	next := b
	next.Observed = stored(loadreport.EqualWeight(rows, 1))
	switch {
	case e.Recovering && !e.enough(rows.Total().Requests):
		return Change{Breaker: b}
	case age > e.Rule.Window && len(e.latest(b.Locality, e.windowStart())) == 0:
		// No client prefers the locality any longer, so the trial would never end.
		return e.close(next, reasonNoReports)
	case age < minTrial || age < maxTrial && !e.enough(rows.Total().Requests):
		return Change{Breaker: b}
	case e.failing(rows):
		return e.open(next, reasonStillFailing)
	}
	return e.close(next, reasonRecovered)
}

// errorsFollowed reports whether the moved requests fail too, and no locality is known to be
// better. It then records their error rate in the breaker.
func (e *evidence) errorsFollowed(b *catalog.Breaker) bool {
	var best loadreport.Weighted
	limit := float64(b.Observed.PerMillion) / 1e6 / 2
	for _, at := range e.alternatives(b.Locality, e.since(e.windowStart())) {
		rows := e.latest(at, wait.Latest(e.windowStart(), b.Since))
		if !e.enough(rows.Total().Requests) {
			summaries := e.summarized(time.Time{})
			for _, w := range summaries.about(at) {
				if w.Total.Requests >= summaries.minRequests && w.ErrorRate <= limit {
					return false
				}
			}
			continue
		}
		w := loadreport.EqualWeight(rows, 1)
		if !e.failing(rows) || w.ErrorRate <= limit {
			return false
		}
		if best.Callers == 0 || w.ErrorRate < best.ErrorRate {
			best = w
		}
	}
	if best.Callers > 0 {
		b.Elsewhere = stored(best)
	}
	return best.Callers > 0
}

func (e *evidence) open(b catalog.Breaker, reason string) Change {
	b.Failures++
	b.State, b.Since, b.RetryAt, b.TrialPercent = catalog.BreakerOpen, e.Now, e.Now.Add(e.pause(b.Failures)), 0
	return Change{b, reason}
}

func (e *evidence) close(b catalog.Breaker, reason string) Change {
	b.State = Closed
	b.Since = e.Now
	b.RetryAt = time.Time{}
	b.TrialPercent = 0
	return Change{b, reason}
}

// pause doubles with each failure after the first.
func (e *evidence) pause(failures uint32) time.Duration {
	return min(e.Rule.MaxPause, e.Rule.Pause<<min(max(failures, 1)-1, 16))
}

// trialStart returns the time from which the requests of a trial count. A trial has only a small
// share of the traffic, so it may take longer than the window.
func (e *evidence) trialStart(b catalog.Breaker) time.Time {
	return wait.Latest(b.Since, e.Now.Add(-maxTrial))
}

// awaitsSummary reports whether some region's summary is older than a time.
func (e *evidence) awaitsSummary(t time.Time) bool {
	return slices.ContainsFunc(e.Summaries, func(s *loadreport.Summary) bool { return len(s.Rows) > 0 && s.Time.Before(t) })
}
