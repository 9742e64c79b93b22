package drill

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/locality"
)

// NoteCallers gives a drill's ledger one more look, and tells it what the drill cannot move.
func (w *World) NoteCallers(watch *ledger.Watch, d catalog.Drill, look *ledger.Look) {
	during := w.During(d, d.Forced)
	for _, s := range w.Services {
		if !hasEndpointsIn(d.Scope, s) {
			continue
		}
		_, stays := locality.Safety(locality.Input{Service: s, Conditions: during}).SetAside(d.ID)
		var kept *ledger.Limit
		if clusters := whatif.Immovable(s, d.Scope); len(clusters) > 0 {
			kept = &ledger.Limit{Code: ledger.KeptName, Names: clusters}
			if whatif.WhyImmovable(s, clusters) == catalog.KeyRemoved {
				kept.Code = ledger.KeyRemoved
			}
		}
		watch.NoteUnmoved(s.Name, stays, kept)
	}
	watch.Note(look, w.Services)
}

// AddDependencies adds the services of a drill that would break in a real loss because of what they call.
func (w *World) AddDependencies(to *ledger.Result, d catalog.Drill) {
	for _, b := range w.brokenByCalls(d) {
		l := ledger.Limit{Code: ledger.Dependency, Names: lists.Map(b.Calls, catalog.ServiceName.String)}
		if b.Cause == whatif.EgressGateway {
			l.Code = ledger.EgressGateway
		}
		to.Add(b.Service, l)
	}
}

// brokenByCalls leaves out the services outside the drill, and those that would break for lack of their own endpoints.
func (w *World) brokenByCalls(d catalog.Drill) []whatif.Break {
	if len(w.Graph.Edges) == 0 {
		return nil
	}
	world := whatif.World{Services: w.Services, Conditions: w.without(d.ID), Graph: w.Graph}
	return slices.DeleteFunc(world.Breaks(whatif.Outage{d.Scope}), func(b whatif.Break) bool {
		return len(b.Calls) == 0 || !d.Scope.Concerns(b.Service)
	})
}

// obstacles returns why a drill cannot pass, as far as that is known before it begins.
func (w *World) obstacles(d catalog.Drill) []string {
	if d.Kind == catalog.DrillFault && len(d.Alarms) == 0 && !calljudge.Enforced(&d) {
		return []string{faultUnjudged}
	}
	if d.Kind != catalog.DrillEvacuate || w.Callers == nil || w.NeedsNoProof {
		return nil
	}
	watch := ledger.NewWatch(d.Scope, ledger.TimesOf(&d, w.Callers.At), w.Services, w.Graph.NamesOf)
	w.NoteCallers(watch, d, w.Callers)
	for _, s := range w.Services {
		if policy, _ := w.Conditions.Policy(s.Name); policy.TestRequest != nil {
			watch.NoteTest(s.Name, false)
		}
	}
	found := watch.Obstacles()
	w.AddDependencies(found, d)
	return found.Missing(Place(d.Scope))
}
