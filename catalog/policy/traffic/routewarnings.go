package traffic

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Warnings returns the parts of a valid route that its author probably did not intend.
func (r *Route) Warnings() (warnings []error) {
	catchAll := false
	for i := range r.Rules {
		rule := &r.Rules[i]
		at := indexed("rules", i)
		catchAll = catchAll || len(rule.Matches) == 0
		for j, m := range rule.Matches {
			if m.PathType == PathRegex && (m.Path == ".*" || m.Path == "/.*") {
				m.Path = ""
			}
			catchAll = catchAll || m.All()
			if m.PathType != PathRegex && strings.Contains(m.Path, "*") {
				warnings = append(warnings, FieldErrorf(indexed(at+".matches", j)+".path.value", "%s", literalStar(m.Path)))
			}
		}
		if rule.Filters.Redirect == nil && !slices.ContainsFunc(rule.Backends, func(b Backend) bool { return b.Weight > 0 }) {
			warnings = append(warnings, FieldErrorf(at+".backendRefs",
				"no backend has a weight above 0, so every request that matches this rule fails with status 500 or UNAVAILABLE; add a backend with a weight"))
		}
	}
	if !catchAll && !r.onlyForGateways() {
		warnings = append(warnings, FieldErrorf("rules", "every rule has matches, so other requests fail with status 404 or UNAVAILABLE "+
			"unless another route of the service matches them; to serve them, add a rule without matches"))
	}
	return warnings
}

// BackendsOn returns the backends and mirrors of a route on a port of its parent, with their ports filled in.
func (r *Route) BackendsOn(port uint16) (backends []Backend) {
	for i := range r.Rules {
		for b := range r.Rules[i].everyBackend {
			backends = append(backends, Backend{Service: b.Service, Port: cmp.Or(b.Port, port)})
		}
	}
	return backends
}

func literalStar(path string) string {
	remedy := "use the type RegularExpression"
	if prefix, ok := strings.CutSuffix(path, "/*"); ok && !strings.Contains(prefix, "*") {
		remedy = fmt.Sprintf("use the type PathPrefix with the value %.100q", prefix+"/")
	}
	return fmt.Sprintf(`"*" is not a wildcard here, so %.100q matches only paths that contain that character; %s`, path, remedy)
}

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
