package diagnose

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/test/support/manual"
)

// problemCases holds all cases that registerCases has added.
var problemCases []problemCase

// registerCases adds cases to the tests of check. Every code in docs/reference/problems.md needs one. It returns a value so that any test file
// can call it in the declaration of a blank variable.
func registerCases(cases ...problemCase) bool {
	problemCases = append(problemCases, cases...)
	return true
}

// healthyViewOn is [healthyView] as another replica of the region sees it.
func healthyViewOn(name string) *View {
	v := healthyView()
	for i := range v.Members {
		v.Members[i].Self = v.Members[i].Replica.Name == name
	}
	v.Self = v.member(name).Replica
	return v
}

// reportOf is the report of a replica as it arrives at another one.
func reportOf(t *testing.T, v *View) Report {
	t.Helper()
	sent, err := proto.Marshal(v.LocalReport())
	if err != nil || len(sent) > MaxReport {
		t.Fatalf("the report of %s cannot be sent: %d bytes, %v", v.Self.Name, len(sent), err)
	}
	r := Report{Replica: v.Self.Name, Result: &pb.CheckResponse{}}
	if err := proto.Unmarshal(sent, r.Result); err != nil {
		t.Fatal(err)
	}
	return r
}

// checkOnEach returns the result of check on each of the replicas of a region.
func checkOnEach(t *testing.T, region ...*View) (results []*pb.CheckResponse) {
	t.Helper()
	for _, asked := range region {
		var reports []Report
		for _, other := range region {
			if other != asked {
				reports = append(reports, reportOf(t, other))
			}
		}
		results = append(results, asked.Examine(t.Context(), reports).Check)
	}
	return results
}

// Only one replica has the problem, so the other replicas can learn of it only from its report.
func TestCheckReportsEveryProblemOnEveryReplica(t *testing.T) {
	for _, c := range problemCases {
		t.Run(c.name, func(t *testing.T) {
			faulty := healthyView()
			c.setup(faulty)
			for i, result := range checkOnEach(t, faulty, healthyViewOn("us-west-1"), healthyViewOn("us-west-2")) {
				// The order depends on the causes, which a replica finds in its own catalog. TestCheckReportsEveryProblem tests it.
				anyOrder := cmpopts.SortSlices(func(a, b finding) bool { return fmt.Sprint(a) < fmt.Sprint(b) })
				if diff := cmp.Diff(c.want, findingsOf(result), anyOrder); diff != "" {
					t.Errorf("problems on us-west-%d (-want +got):\n%s", i, diff)
				}
				for _, p := range result.GetProblems() {
					if !slices.Equal(p.GetReplicas(), []string{"us-west-0"}) {
						t.Errorf("on us-west-%d: expected the problem to name only us-west-0, found %v", i, p)
					}
					// The command line finds the problems of connections, and adds their topic.
					if !slices.Contains(result.GetChecked(), p.GetCheck()) && p.GetCheck() != string(problem.Connections) {
						t.Errorf("on us-west-%d: expected the problem's topic to be listed as checked, found %v", i, p)
					}
					text := p.GetExpected() + p.GetFound() + p.GetAction()
					if i > 0 && strings.Contains(text, "this replica") {
						t.Errorf("on us-west-%d: expected the name us-west-0 in place of \"this replica\": %v", i, p)
					}
				}
			}
		})
	}
}

// Every code in docs/reference/problems.md must be caused by a test case, and only with a severity that its declaration lists.
func TestDocumentedProblemsHaveTestCases(t *testing.T) {
	reported := map[string]bool{}
	recordCodes := func(r *pb.CheckResponse) {
		for _, p := range r.GetProblems() {
			reported[p.GetCode()] = true
			if d := problem.Lookup(p.GetCode()); !slices.Contains(d.Severities.Names(), p.GetSeverity()) {
				t.Errorf("%q is reported as %s, but declared as %q", p.GetCode(), p.GetSeverity(), d.Severities.Names())
			}
		}
	}
	for _, c := range problemCases {
		v := healthyView()
		c.setup(v)
		recordCodes(v.check())
	}
	recordCodes(healthyView().Examine(t.Context(), failedReports()).Check) // replica-unchecked arises only when reports are merged
	for _, code := range documentedCodes(t) {
		if !reported[code] {
			t.Errorf("docs/reference/problems.md lists the problem %s, and no test causes it: add a case with registerCases (see check_guard_test.go)",
				code)
		}
	}
}

var problemItem = regexp.MustCompile("(?m)^- `([a-z-]+)`: ")

// documentedCodes returns the codes in the manual's lists of problems.
func documentedCodes(t *testing.T) (codes []string) {
	t.Helper()
	page := manual.Section(t, "../../docs/reference/problems.md", "## Problems of the federation")
	for _, item := range problemItem.FindAllStringSubmatch(page, -1) {
		codes = append(codes, item[1])
	}
	if len(codes) < 80 {
		t.Fatalf("expected the lists of problems in docs/reference/problems.md, found only %q", codes)
	}
	return codes
}
