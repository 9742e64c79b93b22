// Package manual compares the tables of the manual with the program.
package manual

import (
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
