package traffic

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
)

// addRules adds the rules of the routes that govern a port for the same clients.
func (m *merger) addRules(port Port, group []*attachment) {
	type candidate struct {
		Rule
		from *attachment
	}
	var all []candidate
	for _, a := range group {
		for i, written := range a.Route.Rules {
			rule := Rule{Origin: a.Origin, Index: i, Name: written.Name, Port: port.Number, Cluster: a.scope(), Action: m.resolve(a, written.Action, port)}
			if len(written.Matches) == 0 {
				all = append(all, candidate{rule, a})
			}
			for _, rule.Match = range written.Matches {
				all = append(all, candidate{rule, a})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b candidate) int { return bySpecificity(&a.Match, &b.Match) })
	first := map[string]*Rule{}
	for i := range all {
		c := &all[i]
		key := c.Match.Key()
		if earlier := first[key]; earlier != nil {
			note := fmt.Sprintf("a match of rule %d never applies, because rule %d of %s has the same match and comes first", c.Index+1, earlier.Index+1, earlier.Origin)
			if (earlier.Origin != c.Origin || earlier.Index != c.Index) && !slices.Contains(c.from.status.Shadowed, note) {
				c.from.status.Shadowed = append(c.from.status.Shadowed, note)
			}
			continue
		}
		first[key] = &c.Rule
		if c.Match.All() {
			c.Default = m.addSplit(c.from, &c.Rule)
		}
		m.config.Rules = append(m.config.Rules, c.Rule)
	}
}

// bySpecificity orders matches as the Gateway API prescribes. It leaves the place of regular
// expressions open; they come between exact paths and prefixes.
func bySpecificity(a, b *Match) int {
	rank := func(m *Match) int { return slices.Index([]PathType{PathExact, PathRegex, PathPrefix}, m.PathType) }
	longer := func(x, y string) int { return cmp.Compare(len(y), len(x)) }
	return cmp.Or(
		cmp.Compare(rank(a), rank(b)), longer(a.WrittenPath(), b.WrittenPath()),
		longer(a.GRPCService, b.GRPCService), longer(a.GRPCMethod, b.GRPCMethod),
		compareBool(a.Method == "", b.Method == ""),
		cmp.Compare(len(b.Headers), len(a.Headers)), cmp.Compare(len(b.Query), len(a.Query)),
	)
}

// Key is equal for matches that have the same conditions, in any order.
func (m *Match) Key() string {
	sorted := *m
	sorted.Written = ""
	byName := func(a, b ValueMatch) int { return cmp.Compare(a.Name, b.Name) }
	sorted.Headers = slices.SortedFunc(slices.Values(m.Headers), byName)
	sorted.Query = slices.SortedFunc(slices.Values(m.Query), byName)
	return fmt.Sprintf("%#v", sorted)
}

// resolve returns a copy of an action whose backends have their port, cluster and problem filled in.
func (m *merger) resolve(a *attachment, action Action, port Port) Action {
	return action.MapBackends(func(b *Backend) {
		b.Port = cmp.Or(b.Port, port.Number)
		if !b.Import {
			b.Cluster = a.scope()
		}
		if problem := m.judgeBackend(a, b, port); problem.Reason != ResolvedRefs {
			b.Problem = problem.Message
			if a.status.Backends.Reason == ResolvedRefs {
				a.status.Backends = problem
			}
		}
	})
}

func (m *merger) judgeBackend(a *attachment, b *Backend, parentPort Port) Condition {
	if b.OtherKind != "" {
		return Condition{InvalidKind, fmt.Sprintf("backend %s is of kind %q; only a Service or a ServiceImport can be a backend", b.Service, b.OtherKind)}
	}
	// A consumer route needs no grant, because it affects only callers that could dial the backend themselves.
	if b.Service.Namespace != a.Namespace && a.reach != byConsumer && !m.granted(a.Object, b) {
		return Condition{RefNotPermitted, fmt.Sprintf("backend %s is in another namespace, and no ReferenceGrant there admits this route", b.Service)}
	}
	if refusal := m.refusal(a.Object, b.Service); refusal != "" && b.Cluster == "" {
		return Condition{RefNotPermitted, refusal}
	}
	backend := m.Backend(b.Target())
	switch {
	case backend == nil && b.Cluster != "":
		return Condition{BackendNotFound, fmt.Sprintf("cluster %s has no service %s", b.Cluster, b.Service)}
	case backend == nil:
		return Condition{BackendNotFound, fmt.Sprintf("no cluster exports backend %s", b.Service)}
	}
	port, ok := backend.port(b.Port)
	switch {
	case !ok:
		return Condition{BackendNotFound, fmt.Sprintf("backend %s has no TCP port %d", b.Service, b.Port)}
	case parentPort.MTLS && !backend.Identified:
		return Condition{RefNotPermitted, fmt.Sprintf("service %s requires mTLS, but backend %s names no identity", m.Name, b.Service)}
	case parentPort.MTLS && !port.MTLS && b.Service.Namespace != m.Name.Namespace:
		return Condition{RefNotPermitted, fmt.Sprintf("service %s requires mTLS, but backend %s is in another namespace and does not require it on port %d",
			m.Name, b.Service, b.Port)}
	case port.MTLS && !parentPort.MTLS:
		return Condition{RefNotPermitted, fmt.Sprintf("backend %s requires mTLS on port %d, but the clients of %s use plaintext on port %d", b.Service, b.Port, m.Name, parentPort.Number)}
	}
	return Condition{Reason: ResolvedRefs}
}

// granted reports whether a grant lets a route use a backend of another namespace. A cluster's
// grant counts only for that cluster's routes.
func (m *merger) granted(route *Object, b *Backend) bool {
	return slices.ContainsFunc(m.Grants(b.Service.Namespace), func(g *Object) bool {
		return g.Invalid == "" && (g.Cluster == "" || g.Cluster == route.Cluster && m.Owns(g.Region, g.Cluster)) && g.Grant.Admits(route.Origin, b)
	})
}

// Admits reports whether a grant in the backend's namespace lets a route use the backend.
func (g *Grant) Admits(route Origin, b *Backend) bool {
	return g.Permits(GrantFrom{route.Kind, route.Namespace}, GrantTo{Import: b.Import, Name: b.Service.Name})
}

// Permits reports whether a grant lets an object refer to one of the grant's namespace.
func (g *Grant) Permits(from GrantFrom, target GrantTo) bool {
	return slices.Contains(g.From, from) && slices.ContainsFunc(g.To, func(to GrantTo) bool {
		return to.Kind == target.Kind && to.Import == target.Import && (to.Name == "" || to.Name == target.Name)
	})
}

// addSplit derives the port's split from its catch-all rule. It reports whether the service's own
// endpoint set then does all that the rule's backends ask for.
func (m *merger) addSplit(a *attachment, r *Rule) (exact bool) {
	split := Split{Origin: r.Origin, Port: r.Port, Cluster: r.Cluster}
	var total uint64
	exact, onlyParent := true, true
	for _, b := range r.Backends {
		if b.Problem != "" {
			exact = exact && b.Weight == 0
			continue
		}
		// A route without a port may also select ports that do not carry HTTP. Their connections
		// must not be sent to the port that the route's author had in mind.
		unmeant := b.Port != r.Port && a.parent.Port == 0 && a.parent.PortName == "" && len(m.Service.Ports) > 1
		if unmeant || b.Cluster != r.Cluster {
			return false
		}
		exact = exact && b.Filters.IsZero()
		onlyParent = onlyParent && b.Service == m.Name && b.Port == r.Port
		b.Filters = Filters{}
		split.Backends = append(split.Backends, b)
		total = total + uint64(b.Weight)
	}
	if total == 0 || r.Filters.Redirect != nil {
		return false
	}
	if !onlyParent {
		m.config.Splits = append(m.config.Splits, split)
	}
	return exact
}

// Targets returns the usable backends and mirrors of all rules and splits, each once.
func (c *Config) Targets() (targets []Target) {
	if c == nil {
		return nil
	}
	seen := map[Target]bool{}
	add := func(b *Backend) bool {
		if b.Problem == "" && !seen[b.Target()] {
			seen[b.Target()], targets = true, append(targets, b.Target())
		}
		return true
	}
	for i := range c.Rules {
		c.Rules[i].everyBackend(add)
	}
	for _, s := range c.Splits {
		(&Action{Backends: s.Backends}).everyBackend(add)
	}
	return targets
}

// Equal reports whether two configurations are the same.
func (c *Config) Equal(other *Config) bool { return c == other || reflect.DeepEqual(c, other) }
