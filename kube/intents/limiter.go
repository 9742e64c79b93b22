package intents

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// roundRobin orders objects round-robin by namespace, starting with a different namespace for each
// turn. Only the first few are written in one pass, so a namespace with many objects must not
// block the others.
func roundRobin[T object](objects []T, turn int) []T {
	of := map[string][]T{}
	for _, o := range objects {
		of[o.GetNamespace()] = append(of[o.GetNamespace()], o)
	}
	names := slices.Sorted(maps.Keys(of))
	if len(names) == 0 {
		return nil
	}
	first := turn % len(names)
	names = append(names[first:], names[:first]...)
	rank := map[string]int{}
	for i, name := range names {
		rank[name] = i
	}
	type placed struct {
		object    T
		row, name int
	}
	var all []placed
	for name, list := range of {
		for i, o := range list {
			all = append(all, placed{o, i, rank[name]})
		}
	}
	slices.SortFunc(all, func(a, b placed) int {
		return cmp.Or(cmp.Compare(a.row, b.row), cmp.Compare(a.name, b.name), strings.Compare(a.object.GetName(), b.object.GetName()))
	})
	out := make([]T, len(all))
	for i, p := range all {
		out[i] = p.object
	}
	return out
}
