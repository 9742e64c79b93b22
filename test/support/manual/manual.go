// Package manual compares the tables of the manual with the program.
package manual

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Same fails where one list has what the other has not.
func Same(t *testing.T, what, where string, program, written []string) {
	t.Helper()
	for _, name := range program {
		if !slices.Contains(written, name) {
			t.Errorf("%s %s: the program has it, %s does not", what, name, where)
		}
	}
	for _, name := range written {
		if !slices.Contains(program, name) {
			t.Errorf("%s %s: %s has it, the program does not", what, name, where)
		}
	}
}

// Page returns the text of a page.
func Page(t testing.TB, path string) string {
	t.Helper()
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// Section returns the text under a heading of a page, such as "## Routes", up to the next heading of that level or a higher one.
func Section(t testing.TB, path, heading string) string {
	t.Helper()
	_, text, found := strings.Cut(Page(t, path), "\n"+heading+"\n")
	if !found {
		t.Fatalf("%s has no heading %q", path, heading)
	}
	for level, _, _ := strings.Cut(heading, " "); len(level) > 1; level = level[1:] {
		text, _, _ = strings.Cut(text, "\n"+level+" ")
	}
	return text
}
