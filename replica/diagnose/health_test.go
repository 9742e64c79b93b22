package diagnose

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/signals/health"
	"github.com/federator/federator/test/support/manual"
)

// healthOf evaluates an examination against a catalog in which all is well, so that only its problems count.
func healthOf(e *health.Examination, services ...*catalog.Service) *health.Result {
	green := healthyView()
	e.Began = noon
	return health.Evaluate(health.Input{
		Now:         noon,
		Examination: e,
		Conditions:  green.Conditions,
		Services:    append(green.Services, services...),
	})
}

// ofTheWholeFederation are the errors that are about no region, cluster or service.
var ofTheWholeFederation = []string{"export-rule-unreadable", "export-rule-beyond", "bundle-expires", "policy-unreadable"}

// An error makes the federation unhealthy and a warning degraded, whether this replica or another one has found it.
func TestHealthReflectsEveryProblem(t *testing.T) {
	if h := healthOf(healthyView().Examine(t.Context(), nil)).Federation; h.Level != health.Healthy {
		t.Fatalf("expected a healthy federation without a problem, found %v", h)
	}
	reported := map[string]bool{}
	for _, c := range problemCases {
		t.Run(c.name, func(t *testing.T) {
			faulty := healthyView()
			c.setup(faulty)
			here := faulty.Examine(t.Context(), nil)
			fromAnotherReplica := healthyViewOn("us-west-1").Examine(t.Context(), []Report{reportOf(t, faulty)})
			for _, e := range []*health.Examination{here, fromAnotherReplica} {
				result, want := healthOf(e), health.Healthy
				for _, p := range e.Check.GetProblems() {
					switch p.GetSeverity() {
					case severe:
						want = health.Unhealthy
						reported[p.GetCode()] = true
						expectUnhealthyParts(t, result, p)
					case warning:
						want = max(want, health.Degraded)
					}
				}
				if result.Federation.Level != want {
					t.Errorf("expected the federation to be %s, found %v", want, result.Federation)
				}
			}
		})
	}
	for _, code := range documentedErrors(t) {
		if !reported[code] {
			t.Errorf("docs/reference/problems.md says that %s can be an error, and no test causes it as one: add a case with registerCases", code)
		}
	}
}

// expectUnhealthyParts checks that the error p names what it affects, including any service in its subject, and that all of that
// is unhealthy.
func expectUnhealthyParts(t *testing.T, result *health.Result, p *pb.Problem) {
	t.Helper()
	var parts []health.Health
	for _, written := range p.GetServices() {
		name, _ := catalog.ParseServiceName(written)
		parts = append(parts, result.Service(name))
	}
	for _, name := range p.GetRegions() {
		parts = append(parts, result.Region(name))
	}
	for _, name := range p.GetClusters() {
		parts = append(parts, result.Cluster(name), result.Region(result.Examination.Clusters[name]))
	}
	for _, name := range p.GetObjects() {
		parts = append(parts, result.Objects(name))
	}
	if len(parts) == 0 && !slices.Contains(ofTheWholeFederation, p.GetCode()) {
		t.Errorf("%s marks no part of the federation: set its scope", p.GetCode())
	}
	if slices.ContainsFunc(parts, func(h health.Health) bool { return h.Level != health.Unhealthy }) {
		t.Errorf("expected every part in the scope of %v to be unhealthy, found %v", p, parts)
	}
	if named := regexp.MustCompile(`(?:service|for) (shop/[a-z0-9-]+)`).FindStringSubmatch(p.GetSubject()); named != nil {
		if !slices.Contains(p.GetServices(), named[1]) {
			t.Errorf("%s is about %s, and marks %q", p.GetCode(), named[1], p.GetServices())
		}
	}
}

// documentedErrors returns the codes that the manual lists with the severity error.
func documentedErrors(t *testing.T) (codes []string) {
	t.Helper()
	page := manual.Section(t, "../../docs/reference/problems.md", "## Problems of the federation")
	errorItems, _, _ := strings.Cut(page, "\n### Warnings\n")
	for _, item := range problemItem.FindAllStringSubmatch(errorItems, -1) {
		codes = append(codes, item[1])
	}
	if len(codes) < 40 {
		t.Fatalf("expected the errors of docs/reference/problems.md, found only %q", codes)
	}
	return codes
}

// Check lists only 20 problems with the same code (health.MaxPerCode), and sums up the rest in one line. Here 400 services have a problem.
// On the replica that found them, the health view must count all 400. Another replica has only that replica's report, which
// identifies the 20 listed services and 200 more in the summary (health.MaxCombined).
//
// The catalog shows the services as healthy, so that only the problems can make them unhealthy.
func TestHealthReflectsUnlistedProblems(t *testing.T) {
	faulty := healthyView()
	var healthyInCatalog []*catalog.Service
	for i := range 2 * health.MaxCombined {
		faulty.Services = append(faulty.Services, serviceOf(fmt.Sprint("s", i), catalog.Unhealthy))
		healthyInCatalog = append(healthyInCatalog, serviceOf(fmt.Sprint("s", i), catalog.Healthy))
	}
	if n := healthOf(faulty.Examine(t.Context(), nil), healthyInCatalog...).ServicesByLevel[health.Unhealthy]; n != len(healthyInCatalog) {
		t.Errorf("expected %d unhealthy services, found %d", len(healthyInCatalog), n)
	}
	reported := healthyViewOn("us-west-1").Examine(t.Context(), []Report{reportOf(t, faulty)})
	if n := healthOf(reported, healthyInCatalog...).ServicesByLevel[health.Unhealthy]; n != health.MaxPerCode+health.MaxCombined {
		t.Errorf("expected %d unhealthy services from the report of another replica, found %d", health.MaxPerCode+health.MaxCombined, n)
	}
}

// A replica that sent no report may have problems, so neither its region nor the federation may be shown as healthy.
func TestHealthOfUncheckedReplica(t *testing.T) {
	for _, report := range failedReports() {
		result := healthOf(healthyView().Examine(t.Context(), []Report{report}))
		if result.Federation.Level == health.Healthy || result.Region("us-west").Level == health.Healthy {
			t.Errorf("after %v: expected neither the federation nor the region to be healthy, found %v and %v", report.Err, result.Federation,
				result.Region("us-west"))
		}
	}
}
