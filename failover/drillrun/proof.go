package drillrun

import (
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

// proofWatch collects the evidence that the calls of a region's clients succeed while their traffic is away.
type proofWatch struct {
	// affected has the services that the drill may move for any region, and moved those that it moves for this one.
	affected, moved map[catalog.ServiceName]bool
	// tested are the affected services that get test requests from this region.
	tested []catalog.ServiceName
	// called has the moved services with reported calls or test requests, and plain those with clients that may report none.
	called, plain map[catalog.ServiceName]bool
	// succeeded counts the successful calls during the hold.
	succeeded map[catalog.ServiceName]uint64
}

// newProofWatch returns nil for a fault, which moves nothing. canTest is [testrequests.Sender.CanReach].
func newProofWatch(world *whatif.World, d *catalog.Drill, canTest func(*catalog.Service, *catalog.Conditions) bool) *proofWatch {
	if d.Kind == catalog.DrillFault {
		return nil
	}
	p := &proofWatch{
		affected:  map[catalog.ServiceName]bool{},
		moved:     map[catalog.ServiceName]bool{},
		called:    map[catalog.ServiceName]bool{},
		plain:     map[catalog.ServiceName]bool{},
		succeeded: map[catalog.ServiceName]uint64{},
	}
	calm := *world.Conditions
	calm.Drills = nil
	calm.Isolated = false
	calm.Reach = nil // an isolation may have begun to change it
	for _, s := range world.Services {
		inRegion := func(b catalog.Backend) bool { return b.Region == d.Scope.Region }
		isEvacuated := d.Scope.Concerns(s.Name) && slices.ContainsFunc(locality.AllBackends(s), inRegion)
		if d.Kind == catalog.DrillEvacuate && (!isEvacuated || whatif.OnlyIn(s, &calm, d.Scope)) {
			continue
		}
		p.affected[s.Name] = true
		if canTest(s, &calm) {
			p.tested = append(p.tested, s.Name)
		}
		if movesAway(s, &calm, d) {
			p.moved[s.Name] = true
			keepsName := func(b catalog.Backend) bool { return b.Region == calm.Region && b.Set.KeptName() != "" }
			p.plain[s.Name] = slices.ContainsFunc(s.Backends, keepsName)
		}
	}
	return p
}

// movesAway reports whether a drill takes endpoints away that the clients of this region use.
func movesAway(s *catalog.Service, calm *catalog.Conditions, d *catalog.Drill) bool {
	isLost := func(l *locality.Locality, e *locality.Endpoint) bool {
		if d.Kind == catalog.DrillIsolate {
			return calm.Region == d.Scope.Region && l.Region != calm.Region
		}
		return inScope(d.Scope, loadreport.Key{Locality: l.Locality, Cluster: e.Cluster})
	}
	for _, p := range locality.Resolve(locality.Input{Service: s, Conditions: calm}).Priorities {
		for _, l := range p.Localities {
			if l.Weight > 0 && slices.ContainsFunc(l.Endpoints, func(e locality.Endpoint) bool { return e.Weight > 0 && isLost(&l, &e) }) {
				return true
			}
		}
	}
	return false
}

// noteCalls takes calls from before or during the drill. held is true if the traffic was away. p may be nil.
func (p *proofWatch) noteCalls(samples []calljudge.Sample, held bool) {
	for i := 0; p != nil && i < len(samples); i++ {
		s := &samples[i]
		if s.Kind != signals.Federated || !p.affected[s.Service] {
			continue
		}
		p.called[s.Service] = true
		if succeeded := s.Succeeded(); held && succeeded > 0 {
			p.succeeded[s.Service] += succeeded
		}
	}
}

// noteLookups takes the services that the region's clients have looked up.
func (p *proofWatch) noteLookups(services []catalog.ServiceName) {
	for _, name := range services {
		p.plain[name] = true
	}
}

// addTo adds the successful calls to a region's evidence. An isolation has no ledger of callers, because the isolated region cannot
// see the other servers. Each service that it has moved must have answered.
func (p *proofWatch) addTo(e *drill.Evidence, kind catalog.DrillKind) {
	for _, n := range p.succeeded {
		e.Succeeded += n
	}
	for _, name := range slices.SortedFunc(maps.Keys(p.moved), catalog.ServiceName.Compare) {
		switch {
		case kind != catalog.DrillIsolate || p.succeeded[name] > 0:
		case p.called[name]:
			e.Ledger.Add(name, ledger.Limit{Code: ledger.Unanswered})
		case p.plain[name]:
			e.Ledger.Add(name, ledger.Limit{Code: ledger.NoTestRequest})
		}
	}
}

// isHeld reports whether the traffic was away when the calls of a step ended. Envoys report up to a step late, so the step that
// follows the ramp still has calls from before. It counts only if the hold is too short for another one.
func (w *callWatch) isHeld(since, until time.Time) bool {
	shifted := w.begun.Add(time.Duration(w.drill.Shape.Ramp))
	restored := shifted.Add(time.Duration(w.drill.Shape.Hold))
	if !w.ended.IsZero() && w.ended.Before(restored) {
		restored = w.ended
	}
	if restored.Sub(shifted) >= 3*calljudge.Step {
		return !since.Before(shifted.Add(calljudge.Step)) && !until.After(restored)
	}
	return until.After(shifted) && since.Before(restored)
}
