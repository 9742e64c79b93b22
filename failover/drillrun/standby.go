package drillrun

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/drillrun/testrequests"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
)

// providersEvery is how often the region of a running drill checks that the DNS providers still reach another region.
const providersEvery = 3 * time.Second

// standbyTests tests the standbys of pending drills, while no traffic has moved yet. It belongs to a leader.
type standbyTests struct {
	running sync.WaitGroup
	mu      sync.Mutex
	results map[string]*standbyResult // by drill
}

type standbyResult struct {
	done bool
	at   time.Time // when the test ended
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
		isGuarded := !v.Forced && calljudge.Enforced(&v.Drill)
		keepsUsersAway := v.State == catalog.DrillRunning && v.Phase != catalog.PhaseReturn && v.Scope.Region == r.Members.Self.Region
		isDue := result == nil || result.done && result.failure == "" && time.Since(result.at) >= providersEvery
		switch {
		case !isGuarded:
		case result == nil && v.State == catalog.DrillPending:
			result = &standbyResult{done: true}
			if len(r.standbysOf(v.Drill))+len(r.withProviders(v.Drill)) > 0 {
				result = t.start(func() []drill.Finding { return r.TestStandbys(ctx, v.Drill) })
			}
		case keepsUsersAway && isDue:
			result = t.start(func() []drill.Finding { return r.testProviders(ctx, v.Drill) })
		}
		if result != nil && v.State != catalog.DrillEnded {
			kept[v.ID] = result
			now[v.ID] = *result
		}
	}
	t.results = kept
	return now
}

// start runs a test in the background. The result may be read only with t.mu.
func (t *standbyTests) start(test func() []drill.Finding) *standbyResult {
	result := &standbyResult{}
	t.running.Go(func() {
		failure := strings.Join(brief.Most(drill.Unsafe(test()), 3), "; ")
		t.mu.Lock()
		defer t.mu.Unlock()
		*result = standbyResult{done: true, at: time.Now(), failure: failure}
	})
	return result
}

// withProviders returns the services whose DNS provider an evacuation may concern.
func (r *Runner) withProviders(d catalog.Drill) (services []*catalog.Service) {
	if r.Polls == nil || d.Kind != catalog.DrillEvacuate {
		return nil
	}
	cond := r.Catalog.Conditions()
	for _, s := range r.Catalog.Services() {
		if outside.Concerns(cond, s.Name, d.Scope) && slices.ContainsFunc(locality.AllBackends(s), d.Scope.Touches) {
			services = append(services, s)
		}
	}
	return services
}

// testProviders finds the services whose outside users would have no ingress to go to.
func (r *Runner) testProviders(ctx context.Context, d catalog.Drill) (findings []drill.Finding) {
	services := r.withProviders(d)
	if len(services) == 0 {
		return nil
	}
	world := drill.World{Conditions: r.Catalog.Conditions(), Now: r.Catalog.Now()}
	asked := time.Now()
	polls := outside.PollsOfAll(ctx, world.Conditions.Regions(), r.Polls)
	during := world.During(d, d.Forced)
	for _, s := range services {
		if obstacle := outside.Stranded(s, during, d.Scope, polls, asked); obstacle != nil {
			findings = append(findings, blocking(drill.OutsideStranded, s, obstacle.Why, obstacle.Do))
		}
	}
	return findings
}

func blocking(code string, s *catalog.Service, found, do string) drill.Finding {
	return drill.Finding{Code: code, Severity: drill.Blocks, Subject: "service " + s.Name.String(), Count: 1, Found: found, Do: do}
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

// TestStandbys sends the test requests to where the clients of this region would go during a drill. It also
// checks that the DNS providers reach another region.
func (r *Runner) TestStandbys(ctx context.Context, d catalog.Drill) []drill.Finding {
	world := drill.World{Conditions: r.Catalog.Conditions(), Now: r.Catalog.Now()}
	during := world.During(d, d.Forced)
	services := r.standbysOf(d)
	findings := make([]drill.Finding, len(services))
	var sending sync.WaitGroup
	for i, s := range services {
		sending.Go(func() {
			if failure := r.Tests.TryStandby(ctx, s, during); failure != "" {
				findings[i] = blocking(drill.StandbyFails, s, failure, "repair the standby, or correct testRequest in the ResolutionPolicy")
			}
		})
	}
	stranded := r.testProviders(ctx, d)
	sending.Wait()
	return slices.DeleteFunc(slices.Concat(findings, stranded), func(f drill.Finding) bool { return f.Code == "" })
}
