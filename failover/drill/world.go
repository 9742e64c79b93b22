package drill

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/telemetry/callgraph"
)

// World is the state of the federation against which a drill is checked.
type World struct {
	// Services is everything that is exported, ordered by name.
	Services []*catalog.Service
	// Conditions are the current ones. The effect of the drill being checked is ignored.
	Conditions *catalog.Conditions
	// Gates holds by name the locks that services can require to be open. Drills includes those that have ended.
	Gates  map[string]catalog.Gate
	Drills []catalog.DrillView
	Now    time.Time
	// Traffic weights the loads of a plan. It may be nil.
	Traffic Traffic
	// Graph has the calls between services. A plan warns of those that would fail in a real loss.
	Graph callgraph.Graph
	// Polls are those of DNS providers in the region of the scope. A plan says from them whether outside traffic would move.
	Polls outside.Polls
	// Standbys has the findings of the test requests that were sent for a plan.
	Standbys []Finding
	// Callers lets a plan say whose demand is known, and why the drill could not pass. It may be nil.
	Callers *ledger.Look
	// NeedsNoProof is true in the plan of an evacuation, which has no verdict.
	NeedsNoProof bool
}

// isEvacuated reports whether a whole region is evacuated. Every service has such an evacuation.
func (w *World) isEvacuated(region string) bool {
	return len(w.Services) > 0 && slices.ContainsFunc(w.Services[0].Evacuations, func(e *catalog.ActiveEvacuation) bool {
		return e.Scope.Region == region && e.TakesRegionAtOnce()
	})
}

// without returns the conditions without the effect of the drill with this ID.
func (w *World) without(id string) *catalog.Conditions {
	if !slices.ContainsFunc(w.Conditions.Drills, func(d catalog.DrillInForce) bool { return d.ID == id }) {
		return w.Conditions
	}
	c := *w.Conditions
	c.Drills = slices.DeleteFunc(slices.Clone(c.Drills), func(d catalog.DrillInForce) bool { return d.ID == id })
	return &c
}

// During returns the conditions in the drill's hold phase, when its scope gets no traffic.
func (w *World) During(d catalog.Drill, forced bool) *catalog.Conditions {
	c := *w.without(d.ID)
	begun := d.Begun
	if begun.IsZero() {
		begun = w.Now
	}
	c.Drills = append(slices.Clone(c.Drills), catalog.DrillInForce{
		ID: d.ID, Scope: d.Scope, Share: locality.Unit, Begun: begun, Forced: forced,
	})
	slices.SortFunc(c.Drills, catalog.DrillInForce.Compare)
	return &c
}

// overlapping returns the other drills that are not over and overlap with the drill.
func (w *World) overlapping(d catalog.Drill) []catalog.DrillView {
	var out []catalog.DrillView
	for _, o := range w.Drills {
		over := o.State == catalog.DrillEnded || o.End != nil || o.Phase == catalog.PhaseOver
		if o.ID != d.ID && !over && o.Scope.Overlaps(d.Scope) {
			out = append(out, o)
		}
	}
	return out
}

// GivingWay returns the drills that an operator's drill stops. These are the drills of Kubernetes
// users, which cover one service each and must not block an operator. It returns nil if d
// was itself started by a schedule or by a Kubernetes user.
func (w *World) GivingWay(d catalog.Drill) []catalog.DrillView {
	if d.Schedule != "" || d.ByUser() {
		return nil
	}
	return slices.DeleteFunc(w.overlapping(d), func(o catalog.DrillView) bool { return !o.ByUser() })
}

func hasEndpointsIn(s catalog.Scope, service *catalog.Service) bool {
	return s.Concerns(service.Name) && slices.ContainsFunc(locality.AllBackends(service), s.Touches)
}
