package dns

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/follow"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
)

const (
	// rampTick is how often ramps that are due are stepped, while there are any.
	rampTick = 100 * time.Millisecond
	// sweepPeriods is the number of draw periods after which unused tables are dropped.
	sweepPeriods = 600
)

// follow keeps the answers current until the context ends.
func (s *Server) follow(ctx context.Context, w *catalog.Watch) error {
	turn := wait.NextPoll(ctx, drawPeriod)
	var rampStep <-chan time.Time
	for {
		if rampStep == nil && len(s.rampDue) > 0 {
			rampStep = wait.NextPoll(ctx, rampTick)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.Changed():
			s.apply(w.Take(), s.clock())
		case <-s.vipsChanged():
			s.applyVIPs(s.clock())
		case <-rampStep:
			rampStep = nil
			s.stepRamps(s.clock())
		case <-turn:
			turn = wait.NextPoll(ctx, drawPeriod)
			s.nextDrawPeriod()
			if s.second.Load()%sweepPeriods == 0 {
				s.sweep()
			}
		}
	}
}

// transition is one pass over changed services, from one state of the conditions to the next.
type transition struct {
	now           time.Time
	before, after *catalog.Conditions
	// rebuildWith is the snapshot with which the tables in use are built again at once. If it is nil,
	// the next query builds them.
	rebuildWith *snapshot
}

// unchangedConditions returns a transition in which only services change.
func (s *Server) unchangedConditions(now time.Time) *transition {
	w := s.snapshot.Load()
	c := w.latest.Load()
	return &transition{now: now, before: c, after: c, rebuildWith: w}
}

// apply updates the answers after a change of the catalog.
func (s *Server) apply(ch catalog.Changes, now time.Time) {
	if s.snapshot.Load() == nil {
		s.load(now)
		return
	}
	t := s.unchangedConditions(now)
	next := s.snapshot.Load()
	var diff conditionsDiff
	if ch.All || ch.Conditions {
		t.after = s.catalog.Conditions()
		diff = diffConditions(t.before, t.after)
	}
	if diff.everyTable {
		next = s.newSnapshot(t.after)
	}
	if ch.All || diff.everyTable {
		t.rebuildWith = nil // there may be too many to build at once
	}
	next.latest.Store(t.after)
	changed := false
	if ch.All || diff.defaultPolicy || diff.exclusions || diff.networks {
		changed = s.updateAll(t, &diff)
	} else {
		for _, name := range diff.withPolicies(ch.Services) {
			changed = s.update(name, s.catalog.Service(name), t, diff.policies[name]) || changed
		}
	}
	s.snapshot.Store(next)
	if changed || diff.everyTable {
		s.serial.Add(1)
	}
}

// load indexes the services of the catalog. It builds no answers.
func (s *Server) load(now time.Time) {
	c := s.catalog.Conditions()
	s.updateAll(&transition{now: now, before: c, after: c}, &conditionsDiff{})
	s.snapshot.Store(s.newSnapshot(c))
	s.serial.Add(1)
}

// updateAll compares the index with the catalog, and updates the services that differ or that a
// change of the conditions affects. It reports whether any answer has changed.
func (s *Server) updateAll(t *transition, diff *conditionsDiff) (changed bool) {
	services := s.catalog.Services()
	for _, svc := range services {
		old := s.index.named(svc.Name)
		outdated := diff.policies[svc.Name] || diff.networks
		replaced := old == nil || old.service != svc
		if replaced || outdated || diff.defaultPolicy || diff.exclusions && follow.CanLoseRegion(svc) {
			changed = s.update(svc.Name, svc, t, outdated) || changed
		}
	}
	if s.index.count.Load() == int64(len(services)) { // no service was deleted
		return changed
	}
	for p := range s.index.all {
		if name := p.service.Name; s.catalog.Service(name) == nil {
			s.update(name, nil, t, false)
		}
	}
	return true
}

// update steps the ramp of one service, which is nil if it was deleted. If the ramp or the service has
// changed, or if outdated is true, it discards the service's answers and returns true.
func (s *Server) update(name catalog.ServiceName, svc *catalog.Service, t *transition, outdated bool) bool {
	old := s.index.named(name)
	before := locality.Input{Conditions: t.before}
	if old != nil {
		before.Service = old.service
	}
	before.DirectOnly = true
	factors, again := s.ramps.Step(t.now, before, locality.Input{Service: svc, Conditions: t.after, DirectOnly: true})
	if again.IsZero() {
		delete(s.rampDue, name)
	} else {
		s.rampDue[name] = again
	}
	var next *prepared
	if svc != nil {
		ips := s.lookupVIP(svc)
		if old != nil && old.service == svc && !outdated && maps.Equal(old.ramp, factors) && slices.Equal(old.clustersetIPs, ips) {
			return false
		}
		next = newPrepared(svc, s.topologyFor(svc, t.after), factors, s.ttl, &s.tallyIndex)
		next.clustersetIPs = ips
		next.vipDue = s.vipDue(old, next, t.now)
		if old != nil && t.rebuildWith != nil {
			next.buildTablesInUse(old, t.rebuildWith, s.tables)
		}
	}
	s.index.set(name, next)
	if s.public != nil {
		s.public.set(name, next)
	}
	if old != nil {
		old.retire(s.tables)
	}
	return old != next
}

// topologyFor returns a topology that has the networks of all regions of a service.
func (s *Server) topologyFor(svc *catalog.Service, c *catalog.Conditions) *catalog.Topology {
	if !follow.KnowsRegions(c, svc) {
		c = s.catalog.Conditions()
	}
	if !c.Topology.Separate() {
		return nil
	}
	return c.Topology
}

func (s *Server) stepRamps(now time.Time) {
	t := s.unchangedConditions(now)
	for name, due := range s.rampDue {
		if !now.Before(due) {
			s.update(name, s.index.named(name).service, t, false)
		}
	}
}

func (s *Server) sweep() {
	for p := range s.index.all {
		p.sweep(s.tables)
	}
}
