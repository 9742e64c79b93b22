package intents

import (
	"maps"
	"slices"
)

// roundRobin orders objects round-robin by namespace, starting with a different namespace for each
// turn. Only the first few are written in one pass, so a namespace with many objects must not
// block the others.
func roundRobin[T object](objects []T, turn int) (ordered []T) {
	byNamespace := map[string][]T{}
	for _, o := range objects {
		byNamespace[o.GetNamespace()] = append(byNamespace[o.GetNamespace()], o)
	}
	names := slices.Sorted(maps.Keys(byNamespace))
	if len(names) == 0 {
		return nil
	}
	first := turn % len(names)
	names = slices.Concat(names[first:], names[:first])
	for round := 0; len(names) > 0; round++ {
		for _, name := range names {
			ordered = append(ordered, byNamespace[name][round])
		}
		names = slices.DeleteFunc(names, func(name string) bool { return len(byNamespace[name]) == round+1 })
	}
	return ordered
}
