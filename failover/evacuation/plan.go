package evacuation

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/locality"
)

// hurryTimeout is how long a plan that delays an evacuation waits for other regions. It still waits for the tests of the standbys,
// which take long only if one does not answer.
const hurryTimeout = 800 * time.Millisecond

// Plan implements the gRPC service.
func (s *Service) Plan(ctx context.Context, r *evacuationpb.StartRequest) (*evacuationpb.PlanResponse, error) {
	e, err := s.parse(r)
	if err != nil {
		return nil, err
	}
	var standbys []drill.Finding
	var testing sync.WaitGroup
	testing.Go(func() {
		ctx := ctx
		if deadline, isLimited := ctx.Deadline(); isLimited { // a standby that hangs must not cost the whole plan
			var cancel context.CancelFunc
			ctx, cancel = context.WithDeadline(ctx, deadline.Add(-200*time.Millisecond))
			defer cancel()
		}
		standbys = s.TestStandbys(ctx, asDrill(e))
	})
	asking := ctx
	if r.GetHurry() {
		var cancel context.CancelFunc
		asking, cancel = context.WithTimeout(ctx, hurryTimeout)
		defer cancel()
	}
	var callers *ledger.Look
	testing.Go(func() { callers = s.Callers(asking, e.Scope, time.Now()) })
	world := s.World(asking, e.Scope.Region)
	testing.Wait()
	world.Callers = callers
	world.NeedsNoProof = true
	world.Standbys = standbys
	plan, err := json.Marshal(makePlan(world, e))
	if err != nil {
		return nil, apierror.Refused(err)
	}
	return &evacuationpb.PlanResponse{Plan: plan, NotFollowedBy: unreachableRegions(s.facts())}, nil
}

func asDrill(e catalog.ScopedEvacuation) catalog.Drill {
	return catalog.Drill{ID: "evacuation", Kind: catalog.DrillEvacuate, Scope: e.Scope, Shape: e.Shape, Forced: e.Forced}
}

// makePlan returns the plan of a drill of the same scope, adapted to an evacuation.
func makePlan(w drill.World, e catalog.ScopedEvacuation) drill.Plan {
	plan := drill.MakePlan(withoutDrillsAnd(e.Scope, w), asDrill(e))
	// An evacuation needs no vote and no gate.
	plan.Findings = slices.DeleteFunc(plan.Findings, func(f drill.Finding) bool {
		return f.Code == drill.GateClosed || f.Code == drill.RegionUnreachable
	})
	words := strings.NewReplacer("the drill", "the evacuation", "a drill", "an evacuation", "drill single", "evacuate single")
	for i := range plan.Findings {
		f := &plan.Findings[i]
		f.Found, f.Do = words.Replace(f.Found), words.Replace(f.Do)
	}
	if e.Target == locality.Unit {
		return plan
	}
	if e.Target <= locality.Unit/2 && len(plan.OutsideMoves) > 0 {
		plan.OutsideMoves = nil
		plan.Assumptions = append(plan.Assumptions, "outside traffic stays, because a provider is told to leave only when more than half moves")
	}
	scaleLoads(plan.Load, e.Target)
	for _, g := range plan.Groups {
		scaleLoads(g.Load, e.Target)
		for _, c := range g.Clients {
			scaleLoads(c.Load, e.Target)
		}
	}
	plan.Assumptions = append(plan.Assumptions, "like the safety rules, the findings assume that all traffic leaves the scope")
	return plan
}

// withoutDrillsAnd returns the world without drills, which yield to an evacuation, and without the evacuation of the
// scope that a new one would replace.
func withoutDrillsAnd(scope catalog.Scope, w drill.World) drill.World {
	w.Drills = nil
	w.Conditions = new(*w.Conditions)
	w.Conditions.Drills = nil
	replaced := func(e *catalog.ActiveEvacuation) bool { return e.Scope == scope && !e.FromCluster() }
	w.Services = slices.Clone(w.Services)
	for i, s := range w.Services {
		if slices.ContainsFunc(s.Evacuations, replaced) {
			w.Services[i] = new(*s)
			w.Services[i].Evacuations = slices.DeleteFunc(slices.Clone(s.Evacuations), replaced)
		}
	}
	return w
}

// scaleLoads turns the loads of a whole evacuation into those of a partial one.
func scaleLoads(loads []drill.Load, share uint32) {
	for i := range loads {
		l := &loads[i]
		l.After = uint32(int64(l.Before) + (int64(l.After)-int64(l.Before))*int64(share)/locality.Unit)
	}
}
