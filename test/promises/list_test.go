package promises

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestListFindsRemovedAndChangedLines(t *testing.T) {
	broken := List{}.broken([]string{"kept: a", "changed: a", "removed: a"}, []string{"kept: a", "changed: b", "new: a"})
	if len(broken) != 2 || !strings.Contains(broken[0], "found:    changed: b") || !strings.Contains(broken[1], "expected: removed: a") {
		t.Errorf("expected the changed and the removed line, found %q", broken)
	}
}

func TestListGrowsOnlyAtARelease(t *testing.T) {
	l := List{Path: filepath.Join(t.TempDir(), "list")}
	if err := os.WriteFile(l.Path, []byte("b: old\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	before := *release
	t.Cleanup(func() { *release = before })
	for i, expected := range []string{"b: old\n", "a: new\nb: old\n"} {
		*release = i == 1
		l.Keep(t, []string{"b: old", "a: new"})
		if found, err := os.ReadFile(l.Path); err != nil || string(found) != expected {
			t.Errorf("expected %q, found %q, %v", expected, found, err)
		}
	}
}
