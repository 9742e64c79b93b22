package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/must"
)

func TestWriteOverlayRefusesAnotherRuntime(t *testing.T) {
	goroot := t.TempDir()
	must.OK(t, os.MkdirAll(filepath.Join(goroot, "src/runtime"), 0o755))
	must.OK(t, os.WriteFile(filepath.Join(goroot, "src/runtime/rand.go"), []byte("package runtime\n"), 0o644))
	for release, want := range map[string]string{
		"go1.99.1":           "does not fit the runtime of go1.99.1: it was written for " + fittedRelease,
		fittedRelease + ".3": `runtime/rand.go contains "func rand() uint64 {" 0 times, expected 1`,
	} {
		if _, err := writeOverlay(t.TempDir(), goroot, release); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: expected %q, found %v", release, want, err)
		}
	}
}

func TestCompareLinesNamesTheFirstDifference(t *testing.T) {
	for second, want := range map[string]string{
		"a\nb\n":    "",
		"a\nc\n":    `line 2 is "b" in one and "c" in the other`,
		"a\n":       `line 2 is "b" in one and "" in the other`,
		"a\nb\nc\n": `line 3 is "" in one and "c" in the other`,
	} {
		found := ""
		if err := compareLines(strings.NewReader("a\nb\n"), strings.NewReader(second)); err != nil {
			found = err.Error()
		}
		if found != want {
			t.Errorf("%q: expected %q, found %q", second, want, found)
		}
	}
}
