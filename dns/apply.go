package dns

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/locality/follow"
)

const (
	// rampTick is how often ramps advance. A ramp raises the share of a new or recovered locality gradually.
	rampTick = 100 * time.Millisecond
	// sweepPeriods is the number of draw periods (seconds) after which unused prepared answers ([table]) are dropped.
	sweepPeriods = 600
)

// follow applies changes of the catalog to the server's prepared answers until ctx ends. Queries never read the catalog.
func (s *Server) follow(ctx context.Context, watch *catalog.Watch) error {
	periodEnd := wait.NextPoll(ctx, drawPeriod)
	var rampStep, refreshDue <-chan time.Time
	for {
		if refreshDue == nil && s.cfg.Completeness != nil {
			refreshDue = wait.NextPoll(ctx, completenessEvery)
		}
		if rampStep == nil && len(s.rampDue) > 0 {
			rampStep = wait.NextPoll(ctx, rampTick)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-watch.Changed():
			s.apply(watch.Take(), s.clock())
			s.waiting.wakeAll()
		case <-s.vipsChanged():
			s.applyVIPs(s.clock())
		case <-refreshDue:
			refreshDue = nil
			s.refresh(watch)
		case <-rampStep:
			rampStep = nil
			s.stepRamps(s.clock())
		case <-periodEnd:
			periodEnd = wait.NextPoll(ctx, drawPeriod)
			s.nextDrawPeriod()
			if s.second.Load()%sweepPeriods == 0 { // second counts the draw periods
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
	current := s.snapshot.Load()
	c := current.latest.Load()
	return &transition{now: now, before: c, after: c, rebuildWith: current}
}

// apply updates the answers after a change of the catalog.
// A change of single services, or of their policies, replaces only their tables (cached answers). A change that can affect any
// answer, such as a region going out, replaces the snapshot, which outdates all tables. If such a change can also start ramps
// or change the usable networks, all services are visited.
func (s *Server) apply(changes catalog.Changes, now time.Time) {
	if s.snapshot.Load() == nil {
		s.load(now)
		return
	}
	t := s.unchangedConditions(now)
	next := s.snapshot.Load()
	var diff conditionsDiff
	if changes.All || changes.Conditions {
		t.after = s.catalog.Conditions()
		diff = diffConditions(t.before, t.after)
	}
	if diff.everyTable {
		next = s.newSnapshot(t.after)
	}
	if changes.All || diff.everyTable {
		t.rebuildWith = nil // there may be too many to build at once
	}
	next.latest.Store(t.after)
	changed := false
	if changes.All || diff.defaultPolicy || diff.exclusions || diff.networks {
		changed = s.updateAll(t, &diff)
	} else {
		for _, name := range diff.withPolicies(changes.Services) {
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
		// Excluding a region cannot start a ramp for a service that runs in only one region.
		if replaced || outdated || diff.defaultPolicy || (diff.exclusions && follow.CanLoseRegion(svc)) {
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
	before.DirectOnly = true // DNS clients cannot use the gateways to other networks
	factors, nextStep := s.ramps.Step(t.now, before, locality.Input{Service: svc, Conditions: t.after, DirectOnly: true})
	if nextStep.IsZero() {
		delete(s.rampDue, name)
	} else {
		s.rampDue[name] = nextStep
	}
	var next *prepared
	if svc != nil {
		ips := s.lookupVIP(svc)
		sameService := old != nil && old.service == svc
		if sameService && !outdated && maps.Equal(old.ramp, factors) && slices.Equal(old.clustersetIPs, ips) {
			return false
		}
		ttl := s.ttl
		if svc.Primary != nil { // a cached answer could lead to a former primary
			ttl = 0
		}
		next = newPrepared(svc, s.topologyFor(svc, t.after), factors, ttl, &s.tallyIndex)
		next.clustersetIPs = ips
		next.vipDue = s.vipDue(old, next, t.now) // how long clients wait for the first clusterset IP
		if old != nil && t.rebuildWith != nil {
			next.buildTablesInUse(old, t.rebuildWith, s.tableBudget)
		}
	}
	s.index.set(name, next)
	if old != nil && next == nil {
		s.withdrawLookups(name, t.now)
	}
	if s.public != nil {
		s.public.set(name, next)
	}
	if old != nil {
		old.retire(s.tableBudget)
	}
	return old != next
}

// topologyFor returns a topology that has the networks of all regions of a service, or nil if there is only one network.
func (s *Server) topologyFor(svc *catalog.Service, c *catalog.Conditions) *catalog.Topology {
	if !follow.KnowsRegions(c, svc) { // a region has joined since c was read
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
		p.sweep(s.tableBudget)
	}
}
