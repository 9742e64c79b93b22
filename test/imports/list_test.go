package imports

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// listed is a package of the module with one of its lists of packages.
type listed struct {
	path     string // within the module
	packages []string
}

// list runs "go list" on the module. field is Imports or Deps.
func list(t *testing.T, field string, flags ...string) []listed {
	t.Helper()
	format := "{{.ImportPath}}\t{{.Dir}}\t{{join ." + field + " \" \"}}"
	cmd := exec.Command("go", slices.Concat([]string{"list", "-f", format}, flags, []string{"./..."})...)
	cmd.Dir = "../.."
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	var all []listed
	for line := range strings.Lines(string(out)) {
		columns := strings.Split(line, "\t")
		if path, ok := strings.CutPrefix(columns[0], module); ok {
			dependOnSources(t, columns[1])
			all = append(all, listed{path, strings.Fields(columns[2])})
		}
	}
	return all
}

// dependOnSources makes the go command run the test again when a source file in dir changes. It does that only
// for files that the test itself has looked at.
func dependOnSources(t *testing.T, dir string) {
	t.Helper()
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if strings.HasSuffix(f.Name(), ".go") {
			if _, err := os.Stat(filepath.Join(dir, f.Name())); err != nil {
				t.Fatal(err)
			}
		}
	}
}
