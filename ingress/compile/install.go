package compile

import (
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
)

// budget keeps the routes of a namespace within [MaxNamespaceMatches].
type budget struct {
	routes, refused set[Key]
	// cost is that of all of them.
	cost int
}

// charge replaces the cost of a route. Either plan may be nil.
func (s *Source) charge(key Key, old, next *plan) {
	b := s.budgets[key.Namespace]
	if b == nil {
		b = &budget{}
		s.budgets[key.Namespace] = b
	}
	b.cost += valueOr(next, plan{}).cost - valueOr(old, plan{}).cost
	b.routes.link(key, next != nil)
	s.mark(admitRoutes, keyOf(namespace, "", key.Namespace))
}

// admitRoutes refuses the newest routes of a namespace that exceed its budget.
func (r reader) admitRoutes(key Key) {
	b := r.budgets[key.Name.Name]
	before := b.refused.take()
	if b.cost > MaxNamespaceMatches {
		var plans []*plan
		for route := range b.routes {
			plans = append(plans, r.routes[route].plan)
		}
		slices.SortFunc(plans, func(a, b *plan) int { return byAge(a.object, b.object) })
		left := MaxNamespaceMatches
		for _, p := range plans {
			if p.cost > left {
				b.refused.add(p.key)
			} else {
				left -= p.cost
			}
		}
	}
	for _, routes := range []set[Key]{before, b.refused} {
		for route := range routes {
			if before.has(route) != b.refused.has(route) {
				r.mark(installRoute, route)
			}
		}
	}
	if len(b.routes) == 0 {
		delete(r.budgets, key.Name.Name)
	}
}

// installRoute brings the entries of a route in the tables up to date.
func (r reader) installRoute(key Key) {
	state := r.routes[key]
	next := state.plan
	if next == nil {
		delete(r.routes, key)
	} else if r.budgets[key.Namespace].refused.has(key) {
		next = nil
	}
	old := state.installed
	state.installed = next
	// A table that stays in use must not be deleted in between, because it has the hosts that keep their pointers.
	r.countRoute(next, 1)
	if old != nil {
		for _, at := range old.placements {
			for _, host := range at.hosts {
				r.tables[at.listener].remove(host, old.object)
			}
		}
	}
	r.countRoute(old, -1)
	if next != nil {
		r.insertEntries(next)
	}
	r.mark(writeStatus, key)
}

func (s *Source) insertEntries(p *plan) {
	for _, at := range p.placements {
		var entries []*entry
		for i, rule := range p.rules[at.gateway] {
			entries = append(entries, &entry{route: p.object, position: i, weight: p.weight(rule.Index), rule: rule})
		}
		for _, host := range at.hosts {
			if p.isStream() {
				entries = []*entry{{route: p.object, stream: p.streams[host]}}
			}
			if len(entries) > 0 {
				s.tables[at.listener].insert(host, entries)
			}
		}
	}
}

// countRoute adds a plan to the counts of its listeners, backends and policies, or subtracts it. p may be nil.
func (s *Source) countRoute(p *plan, change int) {
	if p == nil {
		return
	}
	var gateways set[traffic.Name]
	for _, at := range p.placements {
		t := s.tables[at.listener]
		if t == nil {
			t = &table{entries: map[string][]*entry{}}
			s.tables[at.listener] = t
		}
		t.placed += change
		if p.invalid.ok() {
			t.accepted += change
		}
		if t.placed == 0 {
			delete(s.tables, at.listener)
		}
		s.mark(assembleGateway, Key{Gateway, at.gateway})
		s.mark(writeStatus, at.listener.owner)
		if !at.opaque {
			gateways.add(at.gateway)
		}
	}
	for name := range gateways {
		for _, b := range p.backends {
			key := s.backendKey(b.Service, b.Import)
			if s.users.add(key, use{name, b.Port}, change) {
				s.touch(result, key)
			}
		}
	}
	for _, note := range p.edgeNotes {
		key := keyOf(EdgePolicy, note.Policy.Namespace, note.Policy.Name)
		if s.edgeNotes.add(key, note.Message, change) {
			s.mark(writeStatus, key)
		}
	}
}
