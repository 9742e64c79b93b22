package drillrun

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/drillrun/testrequests"
	"github.com/federator/federator/internal/brief"
)

// standbyTests sends the test requests of pending drills to their standbys, while no traffic has moved yet. It belongs to a leader.
type standbyTests struct {
	running sync.WaitGroup
	mu      sync.Mutex
	results map[string]*standbyResult // by drill
}

type standbyResult struct {
	done bool
	// failure is empty if no standby has failed.
	failure string
}

// follow starts the tests of new drills, and returns the results so far.
func (t *standbyTests) follow(ctx context.Context, r *Runner, drills []catalog.DrillView) map[string]standbyResult {
	t.mu.Lock()
	defer t.mu.Unlock()
	kept, now := map[string]*standbyResult{}, map[string]standbyResult{}
	for _, v := range drills {
		result := t.results[v.ID]
		if result == nil && v.State == catalog.DrillPending && !v.Forced && calljudge.Enforced(&v.Drill) {
			result = &standbyResult{}
			result.done = len(r.standbysOf(v.Drill)) == 0
			if !result.done {
				t.running.Go(func() {
					failure := strings.Join(brief.Most(drill.Unsafe(r.TestStandbys(ctx, v.Drill)), 3), "; ")
					t.mu.Lock()
					defer t.mu.Unlock()
					*result = standbyResult{done: true, failure: failure}
				})
			}
		}
		if result != nil && v.State != catalog.DrillEnded {
			kept[v.ID] = result
			now[v.ID] = *result
		}
	}
	t.results = kept
	return now
}

// standbysOf returns the services with a test request whose traffic an evacuation would move.
func (r *Runner) standbysOf(d catalog.Drill) (services []*catalog.Service) {
	if r.Tests == nil || d.Kind != catalog.DrillEvacuate {
		return nil
	}
	cond := r.Catalog.Conditions()
	for _, s := range r.Catalog.Services() {
		if policy, _ := cond.Policy(s.Name); policy.TestRequest != nil && d.Scope.Concerns(s.Name) && movesAway(s, cond, &d) {
			services = append(services, s)
		}
	}
	return services[:min(len(services), testrequests.MaxServices)]
}

// TestStandbys sends the test requests to where the clients of this region would go during a drill.
func (r *Runner) TestStandbys(ctx context.Context, d catalog.Drill) []drill.Finding {
	world := drill.World{Conditions: r.Catalog.Conditions(), Now: r.Catalog.Now()}
	during := world.During(d, d.Forced)
	services := r.standbysOf(d)
	findings := make([]drill.Finding, len(services))
	var sending sync.WaitGroup
	for i, s := range services {
		sending.Go(func() {
			if failure := r.Tests.TryStandby(ctx, s, during); failure != "" {
				findings[i] = drill.Finding{
					Code:     drill.StandbyFails,
					Severity: drill.Blocks,
					Subject:  "service " + s.Name.String(),
					Count:    1,
					Found:    failure,
					Do:       "repair the standby, or correct testRequest in the ResolutionPolicy",
				}
			}
		})
	}
	sending.Wait()
	return slices.DeleteFunc(findings, func(f drill.Finding) bool { return f.Code == "" })
}
