package compile

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
)

// entry is one match of a route, or its stream.
type entry struct {
	route *object
	// position orders the entries of one route.
	position int
	weight   int
	rule     *ingress.Rule
	stream   *ingress.Stream
}

// byPrecedence also orders a stream and a rule, because a table has both while its listener changes its protocol.
func byPrecedence(a, b *entry) int {
	order := 0
	switch {
	case a.rule != nil && b.rule != nil:
		order = a.rule.Match.Compare(&b.rule.Match)
	case a.rule != nil:
		order = -1
	case b.rule != nil:
		order = 1
	}
	return cmp.Or(order, byAge(a.route, b.route), cmp.Compare(a.position, b.position))
}

// table has the routes of one listener by their host names.
type table struct {
	// placed counts the routes in the table, and accepted those of them that are accepted.
	placed, accepted int
	// entries are in order of precedence.
	entries map[string][]*entry
	stale   set[string]

	// The results of refresh, and what they were made for.
	hosts     []*ingress.Host
	streams   []*ingress.Stream
	truncated set[string]
	port      *port
	quota     int
}

func (t *table) insert(host string, entries []*entry) {
	all := t.entries[host]
	for _, e := range entries {
		i, _ := slices.BinarySearchFunc(all, e, byPrecedence)
		all = slices.Insert(all, i, e)
	}
	t.entries[host] = all
	t.stale.add(host)
}

func (t *table) remove(host string, route *object) {
	t.entries[host] = slices.DeleteFunc(t.entries[host], func(e *entry) bool { return e.route == route })
	if len(t.entries[host]) == 0 {
		delete(t.entries, host)
	}
	t.stale.add(host)
}

// refresh builds the hosts that may have changed. hostname is that of the listener.
func (t *table) refresh(hostname string, p *port) {
	// The quota is a power of two, so that a new host rarely changes the others.
	quota := MaxInheritedMatches >> bits.Len(uint(len(t.entries)))
	var changedWildcards set[string]
	for name := range t.stale {
		if isWildcard(name) {
			changedWildcards.add(name)
		}
	}
	everything := t.port != p || t.quota != quota
	if everything || len(changedWildcards) > 0 {
		for name := range t.entries {
			if everything || inheritsFrom(name, changedWildcards) {
				t.stale.add(name)
			}
		}
	}
	t.port, t.quota = p, quota
	hosts := patch[ingress.Host]{list: t.hosts, name: func(h *ingress.Host) string { return h.Name }}
	streams := patch[ingress.Stream]{list: t.streams, name: func(s *ingress.Stream) string { return s.Hostname }}
	for name := range t.stale.take() {
		var host *ingress.Host
		var stream *ingress.Stream
		delete(t.truncated, name)
		switch own := t.entries[name]; {
		case len(own) == 0 || ownedByAnother(name, hostname, p.served):
		case own[0].stream != nil:
			stream = own[0].stream
		default:
			host = t.newHost(name, hosts.get(name))
		}
		hosts.set(name, host)
		streams.set(name, stream)
	}
	t.hosts, t.streams = hosts.list, streams.list
}

func inheritsFrom(name string, wildcards set[string]) bool {
	for wide := range wider(name) {
		if wildcards.has(wide) {
			return true
		}
	}
	return false
}

// ownedByAnother reports whether another listener of the port matches a host name of a listener better.
func ownedByAnother(name, listener string, served set[string]) bool {
	if served.has(name) {
		return name != listener
	}
	for wide := range wider(name) {
		if served.has(wide) {
			return wide != listener
		}
	}
	return false
}

// newHost returns old if its rules have not changed.
func (t *table) newHost(name string, old *ingress.Host) *ingress.Host {
	own := t.entries[name]
	rules := make([]*ingress.Rule, len(own))
	for i, e := range own {
		rules[i] = e.rule
	}
	rules = t.inherit(name, rules)
	if old != nil && slices.Equal(old.Rules, rules) {
		return old
	}
	return &ingress.Host{Name: name, Rules: rules}
}

// inherit appends the rules of the wider host names, as far as a request can reach them. Past the quota it leaves out
// the last rules, whose requests then match no rule.
func (t *table) inherit(name string, rules []*ingress.Rule) []*ingress.Rule {
	left := t.quota
	for wide := range wider(name) {
		if last := rules[len(rules)-1]; last.Origin.Kind == traffic.HTTPRoute && last.Match.All() {
			break
		}
		for _, e := range t.entries[wide] {
			left -= e.weight
			if left < 0 {
				t.truncated.add(name)
				return rules
			}
			rules = append(rules, e.rule)
		}
	}
	return rules
}

// patch changes a list that is in order of names. It copies the list at the first change, because readers have it.
type patch[T any] struct {
	list   []*T
	name   func(*T) string
	copied bool
}

func (p *patch[T]) find(name string) (int, bool) {
	return slices.BinarySearchFunc(p.list, name, func(v *T, name string) int { return strings.Compare(p.name(v), name) })
}

func (p *patch[T]) get(name string) *T {
	if i, found := p.find(name); found {
		return p.list[i]
	}
	return nil
}

// set adds or replaces a value. nil removes it.
func (p *patch[T]) set(name string, value *T) {
	if p.get(name) == value {
		return
	}
	if !p.copied {
		p.list, p.copied = append(make([]*T, 0, len(p.list)+1), p.list...), true
	}
	switch i, found := p.find(name); {
	case !found:
		p.list = slices.Insert(p.list, i, value)
	case value != nil:
		p.list[i] = value
	case len(p.list) == 1:
		p.list = nil
	default:
		p.list = slices.Delete(p.list, i, i+1)
	}
}
