package drillrun

import (
	"cmp"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

const (
	// baselineLength is the time before a drill with which its calls are compared.
	baselineLength = 5 * time.Minute
	// siblingDelay is how long a report that another replica of the region has received takes to reach the leader.
	siblingDelay = time.Second
	// maxReplay is how far back a new leader judges a drill. Older reports are no longer kept by the second.
	maxReplay = time.Minute
	// roundTrips is how many round trips to a farther region a call may take, including one to connect.
	roundTrips = 2
)

// callWatch feeds the reports of a region's clients during one drill to a judge.
type callWatch struct {
	load  *loadreport.Store
	world whatif.World
	drill catalog.Drill
	judge *calljudge.Judge
	// neighbours are the services that call the drilled one, or that it calls. calling has all that call anything.
	neighbours, calling map[catalog.ServiceName]bool

	begun, ended time.Time
	// next is the beginning of the next step.
	next     time.Time
	baseline time.Duration
	// finished is true once the drill itself is judged, and complete once the time after it is too.
	partial, finished, complete bool
	// watchUntil is the end of that time. It is set when the drill is finished.
	watchUntil time.Time
	tests      testSender
	proof      *proofWatch
	hangs      hangWatch
	callers    *callersWatch
}

// testSender sends the test requests of a region.
type testSender interface {
	CanReach(*catalog.Service, *catalog.Conditions) bool
	Samples(since, until time.Time) []calljudge.Sample
}

func newCallWatch(
	load *loadreport.Store, tests testSender, world whatif.World, v *catalog.DrillView, all []catalog.DrillView, begun time.Time,
) *callWatch {
	w := &callWatch{
		load:       load,
		tests:      tests,
		proof:      newProofWatch(&world, &v.Drill, tests.CanReach),
		world:      world,
		drill:      v.Drill,
		neighbours: map[catalog.ServiceName]bool{},
		calling:    map[catalog.ServiceName]bool{},
		begun:      begun,
		next:       load.RoundDown(begun),
		partial:    begun.Before(load.Began()),
	}
	for _, e := range world.Graph.Edges {
		w.calling[e.From] = true
		switch v.Scope.Service {
		case e.From:
			w.neighbours[e.To] = true
		case e.To:
			w.neighbours[e.From] = true
		}
	}
	// Older reports are kept in wider buckets, and the one that has the beginning of the drill must stay out.
	until := w.next
	if age := time.Since(begun); age > loadreport.HistoryLength {
		until = until.Add(-time.Minute)
	} else if age > maxReplay {
		until = until.Add(-loadreport.HistoryStep)
	}
	var before []calljudge.Sample
	for _, period := range calmPeriods(v, all, load.Began(), until) {
		usage := load.Read(period)
		before = append(before, w.covered(usage.Rows, load.ReadGolden(period).Rows)...)
		w.baseline += max(0, usage.To.Sub(usage.From))
	}
	w.proof.noteCalls(before, false)
	w.judge = calljudge.New(v.Calls, before, w.allowance)
	w.watchHangs(before)
	return w
}

// calmPeriods returns up to [baselineLength] between two times in which no overlapping drill ran, the latest first. A drill
// that is repeated after an abort would otherwise take the errors of its first attempt for routine.
func calmPeriods(v *catalog.DrillView, all []catalog.DrillView, earliest, until time.Time) (periods []loadreport.Query) {
	left := baselineLength
	add := func(since time.Time) {
		since = slices.MaxFunc([]time.Time{since, earliest, until.Add(-left)}, time.Time.Compare)
		if since.Before(until) {
			periods = append(periods, loadreport.Query{Since: since, Until: until})
			left -= until.Sub(since)
		}
	}
	for _, d := range slices.Backward(all) {
		if d.ID == v.ID || d.Begun.IsZero() || !d.Begun.Before(until) || !d.Scope.Overlaps(v.Scope) {
			continue
		}
		add(cmp.Or(d.Ended, until).Add(calljudge.Step + reportDelay))
		until = d.Begun
	}
	add(earliest)
	return periods
}

// isDrilled reports whether a service is the one to which the drill is limited.
func (w *callWatch) isDrilled(to calljudge.Target) bool {
	return to.Kind == signals.Federated && to.Service == w.drill.Scope.Service
}

// covers reports whether the drill may affect a call. A standby may never have called its dependencies, so the graph is
// not enough.
func (w *callWatch) covers(caller string, to calljudge.Target) bool {
	drilled := w.drill.Scope.Service
	if w.isDrilled(to) {
		return w.drill.Kind != catalog.DrillFault // those calls fail on purpose
	}
	return drilled == catalog.ServiceName{} || w.neighbours[to.Service] || slices.Contains(w.world.Graph.NamesOf(caller), drilled)
}

func (w *callWatch) covered(loads loadreport.Rows, golden []signals.Row) []calljudge.Sample {
	return slices.DeleteFunc(calljudge.Samples(loads, golden), func(s calljudge.Sample) bool { return !w.covers(s.Caller, s.Target) })
}

// allowance returns by how much distance alone may slow down a call. The call may go to a farther region than before, and
// so may the calls that its server makes. Which region those go to is unknown, so the farthest one counts.
func (w *callWatch) allowance(to calljudge.Target, at calljudge.Place, isNew bool) time.Duration {
	c := w.world.Conditions
	var own, farthest time.Duration
	if isNew && at.Region != c.Region {
		distances, _ := c.DistancesFrom(c.Region)
		own = distances[at.Region]
	}
	if w.calling[to.Service] {
		distances, _ := c.DistancesFrom(w.drill.Scope.Region)
		for _, rtt := range distances {
			farthest = max(farthest, rtt)
		}
	}
	return roundTrips * (own + farthest)
}

// advance judges the steps whose reports have arrived. over is when the region saw the drill end, or zero.
func (w *callWatch) advance(v *catalog.DrillView, over, now time.Time) {
	w.drill = v.Drill
	if v.State == catalog.DrillEnded && w.ended.IsZero() {
		w.ended = cmp.Or(over, now)
	}
	if oldest := w.load.RoundDown(now.Add(-maxReplay)); w.next.Before(oldest) {
		w.next = oldest
		w.partial = true
	}
	for !w.complete {
		last := w.load.RoundDown(cmp.Or(w.watchUntil, w.ended).Add(reportDelay))
		until := w.next.Add(calljudge.Step)
		isLast := !w.ended.IsZero() && !until.Before(last)
		if isLast {
			until = last
		}
		if now.Before(until.Add(siblingDelay)) {
			return
		}
		if until.After(w.next) {
			w.judgeStep(loadreport.Query{Since: w.next, Until: until})
			w.next = until
		}
		switch {
		case isLast && w.finished:
			w.complete = true
		case isLast:
			w.finish()
		}
	}
}

func (w *callWatch) judgeStep(step loadreport.Query) {
	reported := w.covered(w.load.Read(step).Rows, w.load.ReadGolden(step).Rows)
	tests := slices.DeleteFunc(w.tests.Samples(step.Since, step.Until), func(s calljudge.Sample) bool {
		return !slices.Contains(w.tested(), s.Service) // another drill sends them
	})
	samples := slices.Concat(reported, tests)
	w.judge.Observe(samples)
	if !w.finished {
		w.proof.noteCalls(samples, w.isHeld(step.Since, step.Until))
		w.noteHangs(reported, step)
	}
}

// tested returns the services that must get test requests.
func (w *callWatch) tested() []catalog.ServiceName {
	if w.proof == nil || w.complete {
		return nil
	}
	return w.proof.tested
}

// finish judges the drill as a whole. If it could still pass, the watch goes on, because a scope that has been idle may fail only
// under its returned traffic.
func (w *callWatch) finish() {
	w.judge.Finish()
	w.finished = true
	w.watchUntil = w.ended.Add(w.drill.WatchTime())
	calls, _ := w.judge.Seen()
	hasFailed := len(w.judge.Findings())+len(w.hangs.findings) > 0 || w.drill.Outcome == catalog.OutcomeAborted
	w.complete = w.proof == nil || calls == 0 || hasFailed
}

// yieldTo ends the time after the drill when another one begins, which is then responsible for the calls.
func (w *callWatch) yieldTo(drills []catalog.DrillView) {
	for i := range drills {
		if d := &drills[i]; w.finished && d.Begun.After(w.drill.Begun) && d.Scope.Overlaps(w.drill.Scope) {
			w.complete = true
		}
	}
}

// result returns what is known so far. nameOf replaces the SPIFFE IDs of callers.
func (w *callWatch) result(nameOf func(spiffeID string) string) drill.Evidence {
	e := drill.Evidence{
		Complete:     w.complete,
		Partial:      w.partial,
		Baseline:     catalog.Duration(w.baseline),
		Worse:        slices.Concat(w.hangs.list(), w.judge.Findings()),
		TestRequests: w.judge.TestRequests(),
		Ledger:       &ledger.Result{},
	}
	e.Calls, e.Services = w.judge.Seen()
	for i := range e.Worse {
		if f := &e.Worse[i]; f.Caller != "" && f.Caller != calljudge.TestCaller {
			f.Caller = nameOf(f.Caller)
		}
	}
	if w.callers != nil {
		w.callers.addTo(&e, w, nameOf)
	}
	if w.proof != nil {
		w.proof.addTo(&e, w.drill.Kind)
	}
	return e
}
