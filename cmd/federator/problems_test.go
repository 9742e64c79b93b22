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
	manual.Generated(t, page, "replicas", problemTable(problem.OfReplicas()), *update)
	manual.Generated(t, page, "clusters", problemTable(problem.OfClusters()), *update)
}

func problemTable(declared []problem.Declaration) string {
	table := manual.Header("code", "severity", "meaning")
	for _, d := range declared {
		table += manual.Row("`"+d.Code+"`", strings.Join(d.Severities.Names(), ", "), d.Meaning)
	}
	return table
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
