package promises

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "rewrite the list of the program's dependencies")

// The list is committed, so that a change which makes the program larger shows that in its diff.
func TestDependenciesAreListed(t *testing.T) {
	const path = "../../cmd/federator/dependencies.txt"
	packages := list(t, `{{if not (and .Module .Module.Main)}}{{.ImportPath}}{{end}}`, "-deps", "./cmd/federator")
	// The internal packages of the standard library change with each release of Go.
	packages = slices.DeleteFunc(packages, func(p string) bool {
		first, _, _ := strings.Cut(p, "/")
		return !strings.Contains(first, ".") && (first == "" || first == "vendor" || strings.Contains(p, "internal"))
	})
	slices.Sort(packages)
	want := "# The packages of other modules and of the standard library that federator links on linux/amd64.\n" +
		"# Update it with: go test ./test/promises -run Dependencies -update\n" + strings.Join(packages, "\n") + "\n"
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	found, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(found), want); diff != "" {
		t.Errorf("the dependencies have changed (-listed +linked):\n%s\n"+
			"if users gain enough from that, run: go test ./test/promises -run Dependencies -update", diff)
	}
}
