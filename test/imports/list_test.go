package imports

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// listed is a package as "go list" describes it. Only the fields that were asked for are set.
type listed struct {
	ImportPath, Dir           string
	Imports, Deps             []string
	GoFiles, IgnoredGoFiles   []string
	TestImports, XTestImports []string
}

// list runs "go list" at the root of the module, without build tags.
func list(t *testing.T, fields string, patterns ...string) []listed {
	t.Helper()
	cmd := exec.Command("go", append([]string{"list", "-tags=", "-json=" + fields}, patterns...)...)
	cmd.Dir = "../.."
	cmd.Env = append(os.Environ(), "GOFLAGS=") // matching the patterns of tools/flags would take most of the time
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	var all []listed
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listed
		if err := decoder.Decode(&p); err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	return all
}

// own is the result of ownPackages, which all tests share.
var own struct {
	once     sync.Once
	packages []listed
}

// ownPackages returns the packages of the module with their direct imports.
func ownPackages(t *testing.T) []listed {
	t.Helper()
	own.once.Do(func() {
		own.packages = list(t, "ImportPath,Dir,GoFiles,IgnoredGoFiles,Imports,TestImports,XTestImports", "./...")
		for _, p := range own.packages {
			dependOnSources(t, p.Dir)
		}
	})
	if len(own.packages) == 0 {
		t.Fatal("go list has failed in an earlier test")
	}
	return slices.Clone(own.packages)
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
