package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/test/support/manual"
)

// docs/reference/problems.md must list every declared problem; -update rewrites it. The test is in this package because only the whole
// program links every package that declares a problem.
func TestTheReferenceOfProblemsIsCurrent(t *testing.T) {
	const page = "../../docs/reference/problems.md"
	manual.Generated(t, page, "replicas", problemList(problem.OfReplicas()), *update)
	manual.Generated(t, page, "clusters", problemList(problem.OfClusters()), *update)
}

// problemList lists each problem under the worst severity that it can have.
func problemList(declared []problem.Declaration) string {
	items := map[string]string{}
	for _, d := range declared {
		items[d.Severities.Names()[0]] += manual.Item("`"+d.Code+"`", d.Meaning)
	}
	return "### Errors\n\n" + items["error"] + "\n### Warnings\n\n" + items["warning"] + "\n### Information\n\n" + items["info"]
}

func TestProblemDeclarationsAreComplete(t *testing.T) {
	code := regexp.MustCompile(`^[a-z]+(-[a-z]+)*$`)
	title := regexp.MustCompile("^[^.`]{5,60}$")
	for _, d := range append(problem.OfReplicas(), problem.OfClusters()...) {
		if !code.MatchString(d.Code) {
			t.Errorf("%q: want a code of lower-case words joined by hyphens", d.Code)
		}
		if d.Severities == 0 {
			t.Errorf("%s: want at least one severity", d.Code)
		}
		if !title.MatchString(d.Title) {
			t.Errorf("%s: got the title %q, want 5 to 60 characters without periods or backticks", d.Code, d.Title)
		}
		if !strings.HasSuffix(d.Meaning, ".") {
			t.Errorf("%s: got the meaning %q, want it to end with a period", d.Code, d.Meaning)
		}
	}
}
