package publicdns

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/source/probe"
)

const (
	// probeEvery is the least time between two probes of a target that works.
	probeEvery = 900 * time.Millisecond
	// retryEvery is that time for a target that has failed.
	retryEvery = 400 * time.Millisecond
	// maxProbesOfPort limits the probes of one address and port in a round. Further targets take turns.
	maxProbesOfPort = 8
)

// probeState is what is known about a target.
type probeState struct {
	result
	// hasAnswered is true once a probe has succeeded. Until then a firewall may be in the way.
	hasAnswered bool
	// doubted is true after one failure of a target that works. The second one counts.
	doubted bool
	// inferred is true if the result is that of other targets on its port.
	inferred bool
	probedAt time.Time
}

func (s probeState) after(r result) probeState {
	switch {
	case r.verdict == unprobed:
	case r.failed() && s.verdict == answered && !s.doubted:
		s.doubted = true
	default:
		s = probeState{result: r, hasAnswered: s.hasAnswered || r.verdict == answered, probedAt: s.probedAt}
	}
	return s
}

// prober probes a changing set of targets. One goroutine uses it.
type prober struct {
	probe   func(context.Context, target) result
	timeout time.Duration
	states  map[target]probeState
}

// setTargets replaces the targets, and reports whether one is new.
func (p *prober) setTargets(targets map[target]bool) (added bool) {
	next := make(map[target]probeState, len(targets))
	for t := range targets {
		state, known := p.states[t]
		next[t] = state
		added = added || !known
	}
	p.states = next
	return added
}

// update probes the targets that are due, and reports whether a result has changed.
func (p *prober) update(ctx context.Context, now time.Time) (changed bool) {
	ports := map[netip.AddrPort][]target{}
	for t := range p.states {
		ports[t.at] = append(ports[t.at], t)
	}
	var due []target
	for _, targets := range ports {
		due = append(due, p.dueAmong(targets, now)...)
	}
	results := probe.Round(ctx, p.timeout, due, p.probe)
	before := maps.Clone(p.states)
	for _, targets := range ports {
		p.record(targets, results, now)
	}
	return !maps.EqualFunc(before, p.states, func(a, b probeState) bool { return a.equal(b.result) })
}

func (p *prober) dueAmong(targets []target, now time.Time) []target {
	due := slices.DeleteFunc(slices.Clone(targets), func(t target) bool {
		s := p.states[t]
		age := now.Sub(s.probedAt)
		return s.verdict == answered && !s.doubted && age < probeEvery || s.failed() && age < retryEvery
	})
	slices.SortFunc(due, func(a, b target) int { return p.states[a].probedAt.Compare(p.states[b].probedAt) })
	return due[:min(len(due), maxProbesOfPort)]
}

// record stores the results of the targets of one port. If all of a full round have failed, the targets that have to
// wait for their turn fail with them, until the port answers again.
func (p *prober) record(targets []target, results map[target]result, now time.Time) {
	var failures []result
	var waiting []target
	anyAnswered := false
	isNews := false // targets that have failed before say nothing about the others
	for _, t := range targets {
		r, probed := results[t]
		if !probed {
			waiting = append(waiting, t)
			continue
		}
		isNews = isNews || !p.states[t].failed() || p.states[t].inferred
		s := p.states[t].after(r)
		s.probedAt = now
		p.states[t] = s
		anyAnswered = anyAnswered || r.verdict == answered
		if r.failed() {
			failures = append(failures, r)
		}
	}
	for _, t := range waiting {
		s := p.states[t]
		switch {
		case len(failures) == maxProbesOfPort && isNews && !s.failed():
			s = s.after(failures[0])
			s.inferred = true
		case anyAnswered && s.inferred:
			s = probeState{hasAnswered: s.hasAnswered, probedAt: s.probedAt}
		}
		p.states[t] = s
	}
}
