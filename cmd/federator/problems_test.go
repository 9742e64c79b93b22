package main

import (
	"regexp"
	"slices"
	"testing"

	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/test/support/manual"
)

// docs/reference/problems.md must list every declared problem; -update rewrites it. The test is in this package because only the whole
// program links every package that declares a problem.
func TestTheReferenceOfProblemsIsCurrent(t *testing.T) {
	const page = "../../docs/reference/problems.md"
	ofReplicas := func(k *problem.Kind) bool {
		return k.Topic == problem.Connections || slices.Contains(problem.OfReplicas(), string(k.Topic))
	}
	manual.Generated(t, page, "replicas", problemList(lists.Filter(problem.All(), ofReplicas)), *update)
	manual.Generated(t, page, "clusters", problemList(slices.DeleteFunc(problem.All(), ofReplicas)), *update)
}

// problemList lists each problem under the worst severity that it can have.
func problemList(declared []*problem.Kind) string {
	items := map[string]string{}
	for _, d := range declared {
		text := d.Title
		if d.Manual != "" {
			text = "[" + d.Title + "](" + d.Manual + ")"
		}
		items[d.Severities.Worst()] += manual.Item("`"+d.Code+"`", text+".")
	}
	return "### Errors\n\n" + items["error"] + "\n### Warnings\n\n" + items["warning"] + "\n### Information\n\n" + items["info"]
}

func TestProblemDeclarationsAreComplete(t *testing.T) {
	code := regexp.MustCompile(`^[a-z]+(-[a-z]+)*$`)
	title := regexp.MustCompile("^[^.`]{5,60}$")
	for _, d := range problem.All() {
		if !code.MatchString(d.Code) {
			t.Errorf("%q: want a code of lower-case words joined by hyphens", d.Code)
		}
		if d.Severities == 0 {
			t.Errorf("%s: want at least one severity", d.Code)
		}
		if !title.MatchString(d.Title) {
			t.Errorf("%s: got the title %q, want 5 to 60 characters without periods or backticks", d.Code, d.Title)
		}
		for _, cause := range slices.Concat(d.Follows, d.HiddenBy) {
			for _, name := range cause.Codes {
				if problem.Lookup(name).Code == "" || name == d.Code {
					t.Errorf("%s: got the cause %q, want the code of another problem", d.Code, name)
				}
			}
		}
	}
}
