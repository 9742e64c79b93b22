//go:build e2e

package upgrade

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/fleet"
)

// root is the module's folder, as seen from this package.
const root = "../.."

// released are the commits that a region may be upgraded from, oldest first.
var released = []struct{ name, commit string }{
	{"the first state format", "5ab2d5fba92f8538a1167227cdd79548f6d3f202"},
	{"0.1.0", "b63a5c92848f9fd502b86e5ab806ebf3433b8b36"},
	{"0.2.0", "84fad6d33b0ffeb21815d5c5cfc4e9e79cfb2431"},
	{"0.3.0", "9f9f23bd4c18b20fb3ed8285a6ba8ef9cb92d604"},
	{"0.4.0", "32392591209a192a09d9a39b2bd06222160bedd7"},
	{"0.5.0", "7bcc6ffd6248970002f836e4da1bd4055986ad78"},
	{"0.6.0", "c8acdc27dfc9ebead232f27f611364a563287067"},
}

// builds are the paths of three programs.
type builds struct {
	old, current, next string
	// protocol is what the old build understands, nextProtocol the next.
	protocol, nextProtocol int
}

// from adds the build of a released commit.
func (b builds) from(t *testing.T, commit string) builds {
	t.Helper()
	tree := t.TempDir()
	b.old = filepath.Join(tree, "old")
	run(t, root, "git", "archive", "-o", b.old+".tar", commit)
	run(t, tree, "tar", "-xf", b.old+".tar")
	// The folder is another each time: without its path, what was compiled is used again.
	if err := fleet.Build(t.Context(), tree, b.old, "-trimpath"); err != nil {
		t.Fatal(err)
	}
	b.protocol = protocolOf(t, tree)
	return b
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

var protocolLine = regexp.MustCompile(`(?m)^\tProtocol\s+= (\d+)$`)

// protocolOf reads the newest protocol that a tree understands.
func protocolOf(t *testing.T, tree string) int {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(tree, envelopeFile))
	if err != nil {
		t.Fatal(err)
	}
	m := protocolLine.FindSubmatch(b)
	if m == nil {
		t.Fatalf("%s: expected a line such as Protocol = 1", filepath.Join(tree, envelopeFile))
	}
	n, err := strconv.Atoi(string(m[1]))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

const (
	envelopeFile = "federation/state/envelope.go"
	registryFile = "federation/state/registry.go"
	objectsFile  = "federation/objectapi/objects.go"
)

// edit replaces one text of a source file; it has to be there exactly once.
type edit struct{ file, from, to string }

// newKind is a kind of object that no build knows but the next.
const newKind = "novelty"

// edits make the next release out of the current tree: it has one more protocol, which
// creating a token needs, and a policy named novelty/NAME becomes an object of that kind.
func edits(protocol int) []edit {
	return []edit{
		{envelopeFile, fmt.Sprintf("	Protocol    = %d\n", protocol), fmt.Sprintf("	Protocol    = %d\n", protocol+1)},
		{registryFile, "func versionOf(", `func versionOf(cmd Command) int {
	if cmd.kind() == TypeCreateToken {
		return Protocol
	}
	return versionBefore(cmd)
}

func versionBefore(`},
		{objectsFile, "	cmd := &state.PutObject{", fmt.Sprintf(`	if name, ok := strings.CutPrefix(key.Name, "%[1]s/"); ok {
		key = catalog.ObjectKey{Kind: "%[1]s", Name: name}
	}
	cmd := &state.PutObject{`, newKind)},
	}
}

// buildNext builds the current tree with the edits and returns its protocol.
func buildNext(t *testing.T, dir, binary string) int {
	t.Helper()
	protocol := protocolOf(t, root)
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for i, e := range edits(protocol) {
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
	return protocol + 1
}
