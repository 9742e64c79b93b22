package drillrun

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/telemetry/arrivals"
)

const (
	// returnMargin is how long before the return the last look is taken, so that it has no call that has come back.
	returnMargin = 500 * time.Millisecond
	// freshWithin is how old the last evidence of the hold may be.
	freshWithin = 15 * time.Second
	// leftShare is the part of its earlier load that a scope may keep.
	leftShare = 0.02
	// maxFollowed limits the callers of one service that a drill follows, and maxNamed those that its result names.
	maxFollowed, maxNamed = 1000, 50
)

// departureWatch finds out whether the real traffic leaves the scope of a drill. Only the region of the scope has one.
type departureWatch struct {
	services map[catalog.ServiceName]*departure
	// shifted is the end of the ramp, and restored the beginning of the return. No call is expected after deadline.
	shifted, deadline, restored time.Time
}

// departure has the evidence for one service.
type departure struct {
	// seenUntil is the time up to which machines have seen all calls. unseen says why they see none or not all.
	seenUntil time.Time
	unseen    string
	callers   map[string]lastCall // by address
	// before is the load at the start, and load the last one of the hold, which is from loadAt.
	before float64
	load   *arrivalspb.Load
	loadAt time.Time
	// hasQuery is true if the service's policy has a load query, and the scope is one that it can measure.
	hasQuery bool
	// reports is true if all known clients report their calls, so that the objective covers them.
	reports bool
	// isKept is true if the calls to a kept name could not move at some time. They explain a load that stays.
	isKept bool
}

type lastCall struct {
	arrivals.Call
	// at is when it called, and seen when its machine looked.
	at, seen time.Time
}

// watchDeparture takes one more look at the scope, from the start of a drill until its return.
func (r *Runner) watchDeparture(ctx context.Context, w *callWatch) {
	if w.drill.Kind != catalog.DrillEvacuate || w.drill.Scope.Region != r.Members.Self.Region {
		return
	}
	isFirst := w.departure == nil
	if isFirst {
		inScope := maps.Clone(w.proof.affected)
		maps.DeleteFunc(inScope, func(name catalog.ServiceName, _ bool) bool {
			s := w.world.Service(name)
			return s == nil || !slices.ContainsFunc(locality.AllBackends(s), w.drill.Scope.Touches)
		})
		w.departure = newDepartureWatch(inScope)
	}
	d := w.departure
	d.follow(&w.drill, w.begun, w.ended)
	if now := time.Now(); !isFirst && now.Before(d.shifted) || now.After(d.restored.Add(-returnMargin)) {
		return
	}
	selection := &arrivalspb.Selection{Region: w.drill.Scope.Region}
	if s := w.world.Service(w.drill.Scope.Service); s != nil && len(s.Versions) == 0 {
		selection.Service = s.Name.String()
	}
	asked := time.Now()
	view := arrivals.NewView(r.Arrivals.Read(ctx, selection))
	if time.Now().Before(d.restored) {
		d.note(view, &w.world, w.drill.Scope, asked)
	}
	if isFirst || asked.Sub(w.clientsAsked) > 2*calljudge.Step {
		w.clientsAsked = asked
		for name := range r.OnlyReportingClients(ctx) {
			if service := d.services[name]; service != nil {
				service.reports = true
			}
		}
	}
}

// OnlyReportingClients returns the services whose load reports have all calls, as far as that is known. Those are the services
// that require mTLS, and those that have reported calls, no kept name, and no lookup in any region in the last hour.
func (r *Runner) OnlyReportingClients(ctx context.Context) map[catalog.ServiceName]bool {
	traffic := r.MeasuredTraffic()
	lookedUp := r.LookedUpAnywhere(ctx)
	cond := r.Catalog.Conditions()
	keepsName := func(b catalog.Backend) bool { return b.Set.KeptName() != "" }
	only := map[catalog.ServiceName]bool{}
	for _, s := range r.Catalog.Services() {
		if cond.RequiresMTLS(s) || len(traffic[s.Name]) > 0 && len(lookedUp[s.Name]) == 0 && !slices.ContainsFunc(s.Backends, keepsName) {
			only[s.Name] = true
		}
	}
	return only
}

func newDepartureWatch(services map[catalog.ServiceName]bool) *departureWatch {
	d := &departureWatch{services: map[catalog.ServiceName]*departure{}}
	for name := range services {
		d.services[name] = &departure{callers: map[string]lastCall{}}
	}
	return d
}

// follow takes the times of a drill, which an operator may extend or stop.
func (d *departureWatch) follow(drill *catalog.Drill, begun, ended time.Time) {
	d.shifted = begun.Add(time.Duration(drill.Shape.Ramp))
	d.deadline = d.shifted.Add(max(time.Duration(drill.Objective), arrivals.Settle))
	d.restored = d.shifted.Add(time.Duration(drill.Shape.Hold))
	if !ended.IsZero() && ended.Before(d.restored) {
		d.restored = ended
	}
}

func (d *departureWatch) note(view arrivals.View, world *whatif.World, scope catalog.Scope, now time.Time) {
	for name, service := range d.services {
		s := world.Service(name)
		if s == nil {
			continue
		}
		found := view.Of(s, scope)
		service.isKept = service.isKept || len(whatif.Immovable(s, scope)) > 0
		service.unseen = found.Unseen
		policy, _ := world.Conditions.Policy(name)
		service.hasQuery = policy.Capacity != nil && policy.Capacity.Load != nil && scope.Zone == "" && scope.Cluster == ""
		if found.Unseen == "" {
			service.seenUntil = now
			for _, e := range found.Endpoints {
				service.seenUntil = wait.Earliest(service.seenUntil, now.Add(-e.Age.AsDuration()))
			}
		}
		for _, c := range arrivals.CallsOf(found.Endpoints...) {
			latest := lastCall{c, now.Add(-c.Ago()), now.Add(-c.To.Age.AsDuration())}
			known, isKnown := service.callers[c.Address]
			isNewer := !isKnown || latest.at.After(known.at) || c.To.Id == known.To.Id
			if latest.at.After(d.deadline) && isNewer && (isKnown || len(service.callers) < maxFollowed) {
				service.callers[c.Address] = latest
			}
		}
		if found.Load != nil {
			service.before = max(service.before, found.Load.RequestsPerSecond)
			service.load = found.Load
			service.loadAt = now.Add(-found.Load.Age.AsDuration())
		}
	}
}

// result returns nothing before the return, because every client may still leave. d may be nil.
func (d *departureWatch) result(scope catalog.Scope, nameOf func(string) string, now time.Time) *calljudge.Departure {
	out := &calljudge.Departure{}
	if d == nil || now.Before(d.restored) {
		return out
	}
	scope.Service = catalog.ServiceName{}
	var doubts whatif.Doubts
	for _, name := range slices.SortedFunc(maps.Keys(d.services), catalog.ServiceName.Compare) {
		s := d.services[name]
		stayed := len(out.Stayed)
		for _, address := range slices.Sorted(maps.Keys(s.callers)) {
			d.judgeCaller(out, s.callers[address], fmt.Sprintf("%s in %s", name, scope), nameOf)
		}
		switch isWatched := s.seenUntil.After(d.deadline) && d.restored.Sub(s.seenUntil) < freshWithin; {
		case len(out.Stayed) > stayed:
		case s.isKept:
			doubts.Add(name, "the calls to its kept name could not all be moved")
		case isWatched:
			out.Left = append(out.Left, name.String())
		case s.load != nil && s.loadAt.After(d.shifted) && s.load.RequestsPerSecond <= leftShare*s.before:
			out.Left = append(out.Left, name.String())
		case s.load != nil && s.loadAt.Sub(d.deadline) >= s.load.Window.AsDuration():
			out.Stayed = append(out.Stayed, fmt.Sprintf("%s in %s still got %.3g of %.3g requests a second, by its load query",
				name, scope, s.load.RequestsPerSecond, s.before))
		case s.load != nil:
			doubts.Add(name, fmt.Sprintf("the load query still shows traffic, but it looks back %s; choose a longer hold", s.load.Window.AsDuration()))
		case s.reports:
		case s.unseen != "" && s.hasQuery:
			doubts.Add(name, "it is unknown whether the real traffic left, because its load query gave no result for "+scope.String()+
				"; see federator check")
		case s.unseen != "":
			doubts.Add(name, fmt.Sprintf("it is unknown whether the real traffic left, because %s; %s", s.unseen, arrivals.HowToMeasure))
		default:
			doubts.Add(name, "the hold was too short to see whether the real traffic left; choose a longer one, of at least 10s")
		}
	}
	out.Unknown = doubts.Sentences()
	out.Stayed = brief.Most(out.Stayed, maxNamed)
	out.Late = brief.Most(out.Late, maxNamed)
	out.Left = brief.Most(out.Left, maxNamed)
	slices.Sort(out.Advice)
	out.Advice = brief.Most(slices.Compact(out.Advice), 5)
	return out
}

// judgeCaller takes one that has called after the deadline. It has followed if it stopped in time for a cache to explain the delay,
// and was then quiet for longer than it usually is.
func (d *departureWatch) judgeCaller(out *calljudge.Departure, c lastCall, callee string, nameOf func(string) string) {
	who := nameOf(c.Who())
	if c.seen.Sub(c.at) >= c.Patience() && c.at.Before(d.deadline.Add(arrivals.LongestCache)) {
		out.Late = append(out.Late, fmt.Sprintf("%s left %s only %s after the ramp", who, callee, c.at.Sub(d.shifted).Round(time.Second)))
		return
	}
	withdrawn := c.seen.Sub(d.shifted)
	out.Stayed = append(out.Stayed, fmt.Sprintf("%s still called %s %s after the ramp, %s",
		who, callee, c.at.Sub(d.shifted).Round(time.Second), c.How(withdrawn)))
	out.Advice = append(out.Advice, c.Advice(withdrawn))
}
