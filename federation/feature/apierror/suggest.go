package apierror

import (
	"cmp"
	"slices"
	"strings"

	"github.com/federator/federator/internal/brief"
)

// maxSuggested is how many names a suggestion holds.
const maxSuggested = 5

// Suggestion returns the names that the operator may have meant.
func Suggestion(kind, name string, known []string) string {
	if len(known) == 0 {
		return "there are none yet"
	}
	if near := nearest(name, known); len(near) > 0 {
		return "did you mean " + strings.Join(near, ", ") + "?"
	}
	return "known: " + brief.List(slices.Sorted(slices.Values(known)), maxSuggested)
}

// nearest returns the known names that contain name or differ from it in at most a third of its
// letters, closest first.
func nearest(name string, known []string) []string {
	type near struct {
		name string
		far  int
	}
	var found []near
	for _, k := range known {
		far := brief.EditDistance(name, k)
		if part := name != "" && strings.Contains(k, name); part || far <= max(1, len(name)/3) {
			found = append(found, near{k, far})
		}
	}
	slices.SortFunc(found, func(a, b near) int {
		return cmp.Or(cmp.Compare(a.far, b.far), strings.Compare(a.name, b.name))
	})
	var out []string
	for _, n := range found[:min(len(found), maxSuggested)] {
		out = append(out, n.name)
	}
	return out
}
