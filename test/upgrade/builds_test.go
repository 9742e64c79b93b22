//go:build e2e

package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/test/support/fleet"
)

// root is the module's folder, as seen from this package.
const root = "../.."

// The releases that the tests build from the history of the clone.
const (
	// released is the latest release, 0.8.0, and releasedProtocol is its highest Raft protocol.
	released         = "d6e4e79c46c3a40a9e048afdc505cfadf1517bf4"
	releasedProtocol = 22
	// tooOld is the release before it, 0.7.0, which this tree refuses.
	tooOld = "878fb5a2ef7050fce64b88d6dc3bcefae53c481d"
)

// builds are the paths of three programs: the latest release, this tree, and a stand-in for the next release.
// A test builds only those that it runs.
type builds struct{ old, current, next string }

// nextProtocol is the highest protocol of the next build.
const nextProtocol = raftprotocol.Newest + 1

// buildRelease builds a released commit, and returns the path of the program.
func buildRelease(t *testing.T, commit string) string {
	t.Helper()
	if err := complete(root, commit); errors.Is(err, errShallow) {
		fmt.Fprintln(os.Stderr, err) // which is seen without -v, too
		t.SkipNow()
	} else if err != nil {
		t.Fatal(err)
	}
	tree := t.TempDir()
	program := filepath.Join(tree, "old")
	run(t, root, "git", "archive", "-o", program+".tar", commit)
	run(t, tree, "tar", "-xf", program+".tar")
	// The folder is another each time: without its path, what was compiled is used again.
	if err := fleet.Build(t.Context(), tree, program, "-trimpath"); err != nil {
		t.Fatal(err)
	}
	return program
}

func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	out, err := command(dir, name, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// command runs a program and returns what it says, with an error that has it too.
func command(dir, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out)), err
}

const (
	envelopeFile = "federation/state/envelope.go"
	registryFile = "federation/state/registry.go"
	commitFile   = "federation/objectapi/commit.go"
)

// edit replaces one text of a source file; it has to be there exactly once.
type edit struct{ file, from, to string }

// newKind is a kind of object that no build knows but the next.
const newKind = "novelty"

// edits make the next release out of the current tree: it has one more protocol, which
// creating a token needs, and a policy named novelty/x becomes an object of that kind.
func edits() []edit {
	return []edit{
		{envelopeFile, "= raftprotocol.Newest\n", "= raftprotocol.Newest + 1\n"},
		{registryFile, "func versionOf(", `func versionOf(cmd Command) int {
	if cmd.kind() == TypeCreateToken {
		return Protocol
	}
	return versionBefore(cmd)
}

func versionBefore(`},
		{commitFile, "	cmd := step[0]\n", fmt.Sprintf(`	cmd := step[0]
	if put, ok := cmd.(*state.PutObject); ok && put.Name == "%[1]s/x" {
		put.Kind, put.Name = "%[1]s", "x"
	}
`, newKind)},
	}
}

// buildNext builds the current tree with the edits.
func buildNext(t *testing.T, dir, binary string) {
	t.Helper()
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for i, e := range edits() {
		path, err := filepath.Abs(filepath.Join(root, e.file))
		if err != nil {
			t.Fatal(err)
		}
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if n := strings.Count(string(source), e.from); n != 1 {
			t.Fatalf("%s: expected the text %q once, to make the next release of it, found it %d times: adapt edits in this file", e.file, e.from, n)
		}
		edited := filepath.Join(dir, fmt.Sprintf("edited%d.go", i))
		if err := os.WriteFile(edited, []byte(strings.Replace(string(source), e.from, e.to, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		overlay.Replace[path] = edited
	}
	b, err := json.Marshal(overlay)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := fleet.Build(t.Context(), root, binary, "-overlay", file); err != nil {
		t.Fatal(err)
	}
}
