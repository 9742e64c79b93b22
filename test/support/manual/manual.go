// Package manual compares the tables of the manual with the program.
package manual

import (
	"os"
	"regexp"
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

// FirstCells returns what the first cells of a page's table rows quote, where it
// has the form of a name.
func FirstCells(text string, form *regexp.Regexp) []string {
	var out []string
	for line := range strings.Lines(text) {
		cells := strings.Split(line, "|")
		if len(cells) < 3 || strings.TrimSpace(cells[0]) != "" {
			continue
		}
		for _, quoted := range quotes.FindAllStringSubmatch(cells[1], -1) {
			if form.MatchString(quoted[1]) && !slices.Contains(out, quoted[1]) {
				out = append(out, quoted[1])
			}
		}
	}
	return out
}

var quotes = regexp.MustCompile("`([^`]+)`")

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
