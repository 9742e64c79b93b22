package promises

import (
	"go/importer"
	"go/token"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

const (
	root   = "../.."
	module = "github.com/federator/federator/"
)

// private are the folders of packages that are not for others.
var private = regexp.MustCompile(`/(internal|test|tools|cmd)(/|$)`)

const keepNames = `keep the old name beside the new one, with a comment "Deprecated: use ...". A function calls the new one, a type is an alias of it, a field is still read.
	          An interface gets no new method: declare a second one. A struct that could be compared with == still can`

// movedInternalTypes have the same fields under another name. Other modules use them through a released field, and
// cannot name them.
var movedInternalTypes = map[string]string{
	"ingresssetup.Options":  "ingress.InstallationOptions",
	"ingresssetup.Settings": "ingress.Installation",
	"sidecarsetup.Settings": "inject.Installation",
}

func TestExportedNamesStay(t *testing.T) {
	compiled := map[string]string{} // where the compiler left what it knows of a package
	var public []string
	for _, line := range list(t, "{{.ImportPath}} {{.Dir}}", "./...") {
		path, dir, _ := strings.Cut(line, " ")
		// Only what a test itself has looked at makes the go command run it again.
		if _, err := os.ReadDir(dir); err != nil {
			t.Fatal(err)
		}
		if !private.MatchString(path) {
			public = append(public, path)
		}
	}
	for _, line := range list(t, "{{.ImportPath}} {{.Export}}", slices.Concat(ownBuildFlags(), []string{"-export", "-deps"}, public)...) {
		path, file, _ := strings.Cut(line, " ")
		compiled[path] = file
	}
	from := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) })
	var present []string
	renamed := maps.Clone(movedInternalTypes)
	for _, path := range public {
		pkg, err := from.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		present = append(present, exported(pkg, renamed)...)
	}
	List{Path: "released/go.txt", Added: "added.txt", Remedy: keepNames, Renamed: renamed}.Keep(t, present)
}

// ownBuildFlags returns the flags of this test's build that the environment does not pass on. With them, the go command finds
// the packages that it has compiled for their own tests, and compiles nothing a second time.
func ownBuildFlags() (flags []string) {
	info, _ := debug.ReadBuildInfo() // a test binary has it
	for _, s := range info.Settings {
		if s.Key == "-race" || s.Key == "-trimpath" {
			flags = append(flags, s.Key+"="+s.Value)
		}
	}
	return flags
}

// list runs go list at the root of the repository and returns its lines.
func list(t *testing.T, format string, args ...string) []string {
	t.Helper()
	cmd := exec.Command("go", append([]string{"list", "-f", format}, args...)...)
	cmd.Dir, cmd.Stderr = root, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}
