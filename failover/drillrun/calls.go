package drillrun

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/telemetry/callgraph"
)

const (
	// judgeEvery is how often the leader looks for a step whose calls have all been reported.
	judgeEvery = time.Second
	// strikes is how many drills of a scope in a row one workload can abort by its reports alone.
	strikes = 2
)

// JudgeCalls compares the calls of the region's clients during each drill with those before it. It aborts a drill that
// makes them worse, and stores the result for the report. It runs on the leader.
func (r *Runner) JudgeCalls(ctx context.Context) error {
	drills := r.Catalog.Drills()
	var tested []catalog.ServiceName
	watches := map[string]*callWatch{}
	var errs []error
	for i := range drills {
		v := &drills[i]
		if !r.awaitsJudgement(v) {
			continue
		}
		w := r.watches[v.ID]
		if w == nil {
			world := whatif.World{Services: r.Catalog.Services(), Conditions: r.Catalog.Conditions(), Graph: r.Calls.Graph(ctx)}
			w = newCallWatch(r.Calls.Load, r.Tests, world, v, drills, r.beginning(v))
		}
		watches[v.ID] = w
		errs = append(errs, r.judgeCalls(ctx, w, v, drills))
		tested = append(tested, w.tested()...)
	}
	r.watches = watches
	r.Tests.SendTo(tested)
	return errors.Join(errs...)
}

// awaitsJudgement reports whether a drill has begun, and this region has yet to store its complete result.
func (r *Runner) awaitsJudgement(v *catalog.DrillView) bool {
	if v.Begun.IsZero() {
		return false
	}
	if v.State == catalog.DrillEnded {
		b := v.Ballot(r.Members.Self.Region)
		if over := r.overSince(b); b == nil || !over.IsZero() && time.Since(over) > samplesFor {
			return false
		}
	}
	stored := r.storedResult(v.ID)
	return stored == nil || !stored.Complete && stored.Final == nil
}

func (r *Runner) storedResult(id string) *drill.Evidence {
	return drill.StoredEvidence(r.Catalog, id, r.Members.Self.Region)
}

func (r *Runner) storeResult(ctx context.Context, id string, e drill.Evidence) error {
	return r.Propose(ctx, &state.PutObject{ObjectKey: drill.EvidenceKey(id, r.Members.Self.Region), Spec: e.Encode()})
}

// StoreVerdicts stores the final verdict of each drill that this region has coordinated. It runs on the leader.
func (r *Runner) StoreVerdicts(ctx context.Context) error {
	var errs []error
	for _, v := range r.Catalog.Drills() {
		if v.Region != r.Members.Self.Region || v.Recorded != catalog.DrillEnded {
			continue
		}
		e := r.storedResult(v.ID)
		if e == nil || e.Final != nil || e.Ledger == nil {
			continue
		}
		if report := drill.MakeReport(drill.StoryOf(r.Catalog, v, r.Members.Regions(), r.Catalog.Now())); report.Final {
			e.Final = &drill.Judgement{Verdict: report.Verdict, Why: report.Why}
			errs = append(errs, r.storeResult(ctx, v.ID, *e))
		}
	}
	return errors.Join(errs...)
}

// beginning returns when a drill began, by this replica's clock if it still runs.
func (r *Runner) beginning(v *catalog.DrillView) time.Time {
	if current, _ := r.Catalog.Drill(v.ID); current.State == catalog.DrillRunning {
		return time.Now().Add(-current.Elapsed)
	}
	return v.Begun
}

func (r *Runner) judgeCalls(ctx context.Context, w *callWatch, v *catalog.DrillView, drills []catalog.DrillView) error {
	region := r.Members.Self.Region
	w.world.Services = r.Catalog.Services()
	w.world.Conditions = r.Catalog.Conditions()
	w.yieldTo(drills)
	w.advance(v, r.overSince(v.Ballot(region)), time.Now())
	if w.complete && v.Kind == catalog.DrillIsolate {
		w.proof.noteLookups(slices.Collect(maps.Keys(r.LookedUp(ctx, w.begun.Add(-baselineLength)))))
	}
	r.watchCallers(ctx, w)

	result := w.result(r.callerNamer())
	earlier := r.earlierResults(v, drills)
	markRepeated(result.Worse, v, earlier)
	stored := r.storedResult(v.ID)
	if stored != nil {
		result.Worse = withEarlierFindings(result.Worse, stored.Worse)
	}
	if stored != nil && stored.Ledger.HasFailed() && !result.Ledger.HasFailed() { // a previous leader has seen more
		result.Ledger = stored.Ledger
	}
	// The abort comes first, because it ends the harm. Its reason has the finding even if the result is never stored.
	if why := abortReason(v, &result, earlier); why != "" {
		if a := (&world{region: region, now: r.Catalog.Now()}).abort(v, catalog.OutcomeAborted, why); a != nil {
			a.drill = v.ID
			(&leader{r: r}).act(ctx, *a)
		}
	}
	hasFirstFinding := len(result.Worse) > 0 && (stored == nil || len(stored.Worse) == 0)
	hasFirstFailure := result.Ledger.HasFailed() && (stored == nil || !stored.Ledger.HasFailed())
	if result.Complete || hasFirstFinding || hasFirstFailure {
		return r.storeResult(ctx, v.ID, result)
	}
	return nil
}

// abortReason returns the evidence that aborts a drill, or "". An abort moves all traffic back at once. During the return
// that could only add harm, because the calls may be failing in the scope, which has been idle.
func abortReason(v *catalog.DrillView, e *drill.Evidence, earlier []*drill.Evidence) string {
	if v.State != catalog.DrillRunning || v.Phase == catalog.PhaseReturn || !calljudge.Enforced(&v.Drill) {
		return ""
	}
	if f, found := lists.Find(e.Worse, calljudge.Finding.MayAbort); found {
		return f.String()
	}
	// A client could stop each drill by withholding its reports, so it has [strikes] as with worse calls. A machine is believed.
	mayAbort := func(entry ledger.Entry) bool {
		isSame := func(old ledger.Entry) bool { return old.Fate == ledger.Vanished && old.Who() == entry.Who() }
		arrivedThen := func(old *drill.Evidence) bool {
			return old.Ledger == nil || !slices.ContainsFunc(old.Ledger.Entries, isSame)
		}
		isRepeated := len(earlier) >= strikes && !slices.ContainsFunc(earlier, arrivedThen)
		return entry.Fate == ledger.Vanished && (entry.Source != ledger.Client || !isRepeated)
	}
	if entry, found := lists.Find(e.Ledger.Entries, mayAbort); found {
		return entry.Describe(drill.Place(v.Scope))
	}
	return ""
}

// withEarlierFindings adds those of a previous leader.
func withEarlierFindings(findings, earlier []calljudge.Finding) []calljudge.Finding {
	for _, old := range earlier {
		if !slices.ContainsFunc(findings, func(f calljudge.Finding) bool { return f.Service == old.Service && f.Kind == old.Kind }) {
			findings = append(findings, old)
		}
	}
	return findings
}

// earlierResults returns this region's results of the latest [strikes] drills of the same scope before a drill.
func (r *Runner) earlierResults(v *catalog.DrillView, drills []catalog.DrillView) (results []*drill.Evidence) {
	for _, d := range slices.Backward(drills) {
		if len(results) < strikes && d.Created.Before(v.Created) && d.Kind == v.Kind && d.Scope == v.Scope {
			if result := r.storedResult(d.ID); result != nil {
				results = append(results, result)
			}
		}
	}
	return results
}

// markRepeated marks the findings of a workload that has been the only witness in all earlier results too. The only
// caller of a service is exempt in a drill of that service, because no one else can speak for it.
func markRepeated(findings []calljudge.Finding, v *catalog.DrillView, earlier []*drill.Evidence) {
	for i := range findings {
		f := &findings[i]
		if f.Caller == "" || f.Support == calljudge.OnlyCaller && f.Service == v.Scope.Service.String() {
			continue
		}
		times := 0
		for _, result := range earlier {
			if slices.ContainsFunc(result.Worse, func(old calljudge.Finding) bool { return old.Caller == f.Caller }) {
				times++
			}
		}
		f.Repeated = times >= strikes
	}
}

// callerNamer returns how a result names a caller. Results reach every region, and one that is not trusted must not
// learn the names of workloads.
func (r *Runner) callerNamer() func(spiffeID string) string {
	if slices.ContainsFunc(r.Members.Regions(), func(region string) bool { return !r.Catalog.Trusts(region) }) {
		return func(id string) string {
			sum := sha256.Sum256([]byte(id))
			return fmt.Sprintf("workload %x", sum[:4])
		}
	}
	return workloadName
}

func workloadName(spiffeID string) string {
	if name, ok := callgraph.Workload(spiffeID); ok {
		return name.String()
	}
	return spiffeID
}
