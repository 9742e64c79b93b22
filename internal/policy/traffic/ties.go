package traffic

import (
	"fmt"
	"slices"
)

// Ties describes where a route and another one of an operator match the same requests with different conditions that
// are equally specific. Such routes have no age, so their names decide.
func (c *Config) Ties(route Origin) (notes []string) {
	if c == nil {
		return nil
	}
	for i := range c.Rules {
		first := &c.Rules[i]
		for j := i + 1; j < len(c.Rules) && c.Rules[j].Port == first.Port && bySpecificity(&first.Match, &c.Rules[j].Match) == 0; j++ {
			second := &c.Rules[j]
			if first.Origin == second.Origin || first.Origin != route && second.Origin != route || !first.Match.overlaps(&second.Match) {
				continue
			}
			notes = append(notes, fmt.Sprintf("rule %d of %s gets the requests that also match rule %d of %s, because its name comes first",
				first.Index+1, first.Origin, second.Index+1, second.Origin))
		}
	}
	slices.Sort(notes)
	return slices.Compact(notes)
}

// overlaps reports whether one request may satisfy two matches that are equally specific.
func (m *Match) overlaps(other *Match) bool {
	samePath := m.Path == other.Path || m.PathType == PathRegex
	sameCall := m.GRPCService == other.GRPCService && m.GRPCMethod == other.GRPCMethod || m.GRPCRegex || other.GRPCRegex
	return samePath && sameCall && m.Method == other.Method && !contradict(m.Headers, other.Headers) && !contradict(m.Query, other.Query)
}

func contradict(a, b []ValueMatch) bool {
	return slices.ContainsFunc(a, func(x ValueMatch) bool {
		return slices.ContainsFunc(b, func(y ValueMatch) bool { return x.Name == y.Name && !x.Regex && !y.Regex && x.Value != y.Value })
	})
}
