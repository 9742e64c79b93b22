package compile

import (
	"iter"
	"slices"
	"strings"

	"github.com/federator/federator/ingress"
)

// A host name in this file may start with "*.", and is empty for all hosts.

func isWildcard(name string) bool { return name == "" || name[0] == '*' }

// wider yields the other names that cover a name, the narrowest first.
func wider(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if name == "" {
			return
		}
		_, rest, found := strings.Cut(strings.TrimPrefix(name, "*."), ".")
		for ; found; _, rest, found = strings.Cut(rest, ".") {
			if !yield("*." + rest) {
				return
			}
		}
		yield("")
	}
}

// intersect returns, in order, the names under which a route is served on a listener.
func intersect(listener string, route []string) (names []string) {
	if len(route) == 0 {
		return []string{listener}
	}
	for _, name := range route {
		switch {
		case ingress.Covers(listener, name):
			names = append(names, name)
		case ingress.Covers(name, listener):
			names = append(names, listener)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
