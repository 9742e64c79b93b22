package drillrun

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/drillrun/testrequests"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/internal/api/nodespb"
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
			if v.Kind == catalog.DrillEvacuate {
				moved, _ := r.withTestRequests(v.Drill)
				result = t.start(func() []drill.Finding { return r.testStandbys(ctx, v.Drill, moved, nil) })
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
	if d.Kind != catalog.DrillEvacuate {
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

// withTestRequests returns the services with a test request that have endpoints in the scope of an evacuation. The clients of this
// region would move for some of them, and not for the others.
func (r *Runner) withTestRequests(d catalog.Drill) (moved, others []*catalog.Service) {
	if d.Kind != catalog.DrillEvacuate {
		return nil, nil
	}
	cond := r.Catalog.Conditions()
	for _, s := range r.Catalog.Services() {
		policy, _ := cond.Policy(s.Name)
		switch {
		case policy.TestRequest == nil || !d.Scope.Concerns(s.Name):
		case movesAway(s, cond, &d):
			moved = append(moved, s)
		case slices.ContainsFunc(locality.AllBackends(s), d.Scope.Touches):
			others = append(others, s)
		}
	}
	return moved, others
}

// TestStandbys tests the standbys for a plan. In a drill each region tests for its own clients, but only one region makes a plan.
// So it also tests the services that it would take over, and warns of those that only another region can test.
func (r *Runner) TestStandbys(ctx context.Context, d catalog.Drill) (findings []drill.Finding) {
	world := drill.World{Conditions: r.Catalog.Conditions(), Now: r.Catalog.Now()}
	during := world.During(d, d.Forced)
	tested, others := r.withTestRequests(d)
	var untested []string
	for _, s := range others {
		if takesOver(s, during, d.Scope.Region) {
			tested = append(tested, s)
		} else if d.Scope.Region != during.Region {
			untested = append(untested, s.Name.String())
		}
	}
	if len(untested) > 0 {
		findings = append(findings, drill.Finding{
			Code: drill.StandbyUntested, Severity: drill.Warns, Subject: "services " + brief.List(untested, 5), Count: len(untested),
			Found: "no test request was sent, because this region neither moves their traffic nor takes it over",
			Do:    "repeat this in region " + d.Scope.Region,
		})
	}
	return append(r.testStandbys(ctx, d, tested, during.Regions()), findings...)
}

// takesOver reports whether the local region gets traffic from the clients of a region.
func takesOver(s *catalog.Service, c *catalog.Conditions, from string) bool {
	isLocal := func(l locality.Locality) bool { return l.Weight > 0 && l.Region == c.Region }
	res := locality.Resolve(locality.Input{Service: s, Conditions: c, Client: catalog.Locality{Region: from}})
	return slices.ContainsFunc(res.Priorities, func(p locality.Priority) bool { return slices.ContainsFunc(p.Localities, isLocal) })
}

// testStandbys sends the services' test requests to where the clients of this region would go during a drill. It also
// checks that the DNS providers reach another region, and that the calling pods of this region and of the listed ones can connect.
func (r *Runner) testStandbys(ctx context.Context, d catalog.Drill, services []*catalog.Service, regions []string) []drill.Finding {
	world := drill.World{Conditions: r.Catalog.Conditions(), Now: r.Catalog.Now()}
	during := world.During(d, d.Forced)
	services = services[:min(len(services), testrequests.MaxServices)]
	findings := make([]drill.Finding, len(services))
	var sending sync.WaitGroup
	for i, s := range services {
		sending.Go(func() {
			if failure := r.Tests.TryStandby(ctx, s, during); failure != "" {
				findings[i] = blocking(drill.StandbyFails, s, failure, "repair the standby, or correct testRequest in the ResolutionPolicy")
			}
		})
	}
	var blocked []drill.Finding
	sending.Go(func() { blocked = r.testFromPods(ctx, d, regions) })
	stranded := r.testProviders(ctx, d)
	sending.Wait()
	return slices.DeleteFunc(slices.Concat(findings, blocked, stranded), func(f drill.Finding) bool { return f.Code == "" })
}

// testFromPods finds the pods that a NetworkPolicy or a firewall keeps from a standby. A replica's own test request would get through.
func (r *Runner) testFromPods(ctx context.Context, d catalog.Drill, regions []string) (findings []drill.Finding) {
	if d.Kind != catalog.DrillEvacuate {
		return nil
	}
	for _, f := range r.TryFromPods(ctx, d.Scope, regions) {
		why := "it is rejected"
		if f.Result == nodespb.AttemptResult_ATTEMPT_RESULT_TIMED_OUT {
			why = "no answer comes"
		}
		findings = append(findings, drill.Finding{
			Code: drill.StandbyFails, Severity: drill.Blocks, Subject: "service " + f.Service, Count: 1,
			Found: fmt.Sprintf("pod %s cannot connect to its standby in %s at %s: %s", f.Pod, f.Region, f.To, why),
			Do:    "let the NetworkPolicies and firewalls of both clusters admit that connection",
		})
	}
	return findings
}
