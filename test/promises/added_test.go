package promises

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestANewNameMustBeAddedOnPurpose(t *testing.T) {
	released := []string{"shop.F: func()", "shop.T: struct"}
	for _, tt := range []struct{ name, line, added, unlisted, stale string }{
		{name: "a function", line: "shop.G: func()", unlisted: "shop.G"},
		{name: "a field", line: "shop.T.A: int as a", unlisted: "shop.T.A"},
		{name: "a method", line: "(*shop.T).M: func()", unlisted: "shop.T.M"},
		{name: "a listed method", line: "(*shop.T).M: func()", added: "shop.T.M"},
		{name: "a new fact about a released name", line: "shop.T: comparable"},
		{name: "a listed name that is gone", line: "shop.H: func()", added: "shop.G", unlisted: "shop.H", stale: "shop.G"},
		{name: "a listed name that was released", line: "shop.G: func()", added: "shop.F shop.G", stale: "shop.F"},
	} {
		unlisted, stale := compareAdded(strings.Fields(tt.added), released, append(slices.Clone(released), tt.line))
		if strings.Join(unlisted, " ") != tt.unlisted || strings.Join(stale, " ") != tt.stale {
			t.Errorf("%s: unlisted %q and stale %q, want %q and %q", tt.name, unlisted, stale, tt.unlisted, tt.stale)
		}
	}
}

func TestAReleaseMovesAddedNamesToTheReleasedList(t *testing.T) {
	l := List{Path: filepath.Join(t.TempDir(), "released.txt"), Added: filepath.Join(t.TempDir(), "added.txt")}
	for path, text := range map[string]string{l.Path: "shop.F: func()\n", l.Added: "shop.G\n"} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	present := []string{"shop.F: func()", "shop.G: func(int)"}
	setRelease(t, true)
	l.Keep(t, present)
	if released, added := readLines(t, l.Path), readLines(t, l.Added); !slices.Equal(released, present) || len(added) > 0 {
		t.Errorf("released %q and added %q, want %q and nothing", released, added, present)
	}
}
