package ingressxds

import (
	"net/http"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// hostKey is one version of a host name on a port.
type hostKey struct {
	name string
	// source is nil for the host name of a listener that has no routes for it.
	source *ingress.Host
	scheme string
	// listener is the domain of the listener that owns it, if the port has several certificates to choose from.
	listener string
}

// list has the entries that were made of some keys: the hosts of a port, or the rules of a host.
type list[K comparable] struct {
	keys []K
	division
}

// follow brings a list up to date. It makes only the entries whose key is new, or whose part is not current.
func follow[K comparable](b *build, l *list[K], keys []K, newEntry func(K) entry) {
	start, end := sameEnds(l.keys, keys)
	moved := map[K]entry{}
	for i := start; i < len(l.keys)-end; i++ {
		moved[l.keys[i]] = l.entries[i]
	}
	entries := make([]entry, len(keys))
	copy(entries, l.entries[:start])
	copy(entries[len(keys)-end:], l.entries[len(l.keys)-end:])
	for i := start; i < len(keys)-end; i++ {
		entries[i] = moved[keys[i]]
	}
	for i, e := range entries {
		if e.part == nil || !b.isCurrent(e.part) {
			entries[i] = newEntry(keys[i])
		}
	}
	l.keys = keys
	l.update(entries)
}

// portRoutes is what a plan keeps of the routes of a port.
type portRoutes struct {
	hosts list[hostKey]
	// rules are those of each host, by its key without the source.
	rules map[hostKey]*list[ingress.Step]
}

// hostKeys returns the hosts of a port. Each listener has one for its own host name, so that its requests never
// get the routes of a wider listener.
func hostKeys(port *ingress.Port) (keys []hostKey) {
	for _, l := range port.Listeners {
		key := hostKey{scheme: "http"}
		if l.Protocol != ingress.HTTP {
			key.scheme = "https"
			if len(port.Listeners) > 1 {
				key.listener = domainOf(l.Hostname)
			}
		}
		keys = slices.Grow(keys, len(l.Hosts)+1)
		hasOwn := false
		for _, source := range l.Hosts {
			key.name = source.Name
			key.source = source
			keys = append(keys, key)
			hasOwn = hasOwn || source.Name == l.Hostname
		}
		if !hasOwn {
			key.name = l.Hostname
			key.source = nil
			keys = append(keys, key)
		}
	}
	return keys
}

func isWildcard(host string) bool { return host == "" || host[0] == '*' }

func (key hostKey) anyVersion() hostKey {
	key.source = nil
	return key
}

// followHosts brings the virtual hosts of a port up to date.
func (b *build) followHosts(port *ingress.Port) *division {
	p := b.previous.ports[port.Number]
	if p == nil {
		p = &portRoutes{rules: map[hostKey]*list[ingress.Step]{}}
	}
	b.ports[port.Number] = p
	keys := hostKeys(port)
	p.forgetAllBut(keys)
	follow(b, &p.hosts, keys, func(key hostKey) entry {
		if p.rules[key.anyVersion()] == nil {
			p.rules[key.anyVersion()] = &list[ingress.Step]{}
		}
		e := entry{part: b.virtualHost(port, key, p.rules[key.anyVersion()]), open: isWildcard(key.name)}
		if !e.open {
			e.key = key.name[:len(key.name)-1] // the * in a domain stands for at least one character
		}
		return e
	})
	return &p.hosts.division
}

// forgetAllBut drops the rules of the hosts that are gone. No later change of a backend would reach their parts.
func (p *portRoutes) forgetAllBut(keys []hostKey) {
	before := p.hosts.keys
	start, end := sameEnds(before, keys)
	remaining := map[hostKey]bool{}
	for _, key := range keys[start : len(keys)-end] {
		remaining[key.anyVersion()] = true
	}
	for _, key := range before[start : len(before)-end] {
		if !remaining[key.anyVersion()] {
			delete(p.rules, key.anyVersion())
		}
	}
}

// virtualHost has the routes of a host's rules or, if these are many, routes to the tables of their paths.
func (b *build) virtualHost(port *ingress.Port, key hostKey, rules *list[ingress.Step]) *part {
	var sources []*ingress.Rule
	if key.source != nil {
		sources = key.source.Rules
	}
	follow(b, rules, ingress.Steps(sources), func(step ingress.Step) entry {
		if step.Rule == nil {
			return refusal(step)
		}
		return entryOf(&step.Rule.Match, b.rule(ruleKey{step.Rule, port.Number, key.scheme}))
	})
	head := &routev3.VirtualHost{Name: domainOf(key.name), Domains: []string{domainOf(key.name)}}
	if key.listener != "" {
		head.Routes = []*routev3.Route{misdirected(key.listener)}
	}
	if key.source != nil && isWildcard(key.name) { // the table of the port checks the others
		head.Routes = append(head.Routes, invalidHosts())
	}
	var host *part
	if len(rules.regions) == 1 {
		host = join(rules.regions[0].parts)
	} else {
		host = b.dividedByPath(port, key.name, &rules.division)
	}
	host.routes = max(1, host.routes)
	host.encoded = asVirtualHost(translate.Pack(head).GetValue(), host.encoded)
	return host
}

// dividedByPath returns the routes that lead to the tables of a host's paths.
func (b *build) dividedByPath(port *ingress.Port, host string, d *division) *part {
	var tables []*part
	for _, r := range d.regions {
		if r.table == nil {
			rules := join(r.parts)
			rules.encoded = asVirtualHost(translate.Pack(&routev3.VirtualHost{Name: "*", Domains: []string{"*"}}).GetValue(), rules.encoded)
			r.table = b.newTable(tableName(port, "paths", r, host, rules.filters), rules)
		}
		tables = append(tables, &r.table.part)
	}
	if d.retarget() {
		var routes []*routev3.Route
		for _, r := range slices.Backward(d.regions) { // the longer prefixes first
			routes = append(routes, b.toTable(byPath, r.prefix, r.table))
		}
		d.directory = &part{encoded: translate.Pack(&routev3.VirtualHost{Routes: routes}).GetValue(), filters: b.filtersOf(routes...)}
	}
	all := join(tables)
	all.encoded = d.directory.encoded
	all.routes = len(tables)
	all.filters = d.directory.filters
	return all
}

// entryOf returns what the paths that a rule can match start with.
func entryOf(m *traffic.Match, p *part) entry {
	switch {
	case m.PathType == traffic.PathExact:
		return entry{part: p, key: m.Path}
	case m.PathType == traffic.PathRegex || m.GRPCRegex:
		return entry{part: p, open: true}
	case m.GRPCService != "":
		return entry{part: p, key: "/" + m.GRPCService + "/" + m.GRPCMethod, open: m.GRPCMethod == ""}
	}
	return entry{part: p, key: m.Path, open: true}
}

// misdirected answers the requests that come on a connection of another listener. Browsers reuse a connection for
// every host name in its certificate, and open a new one after status 421.
func misdirected(listener string) *routev3.Route {
	other := translate.HasHeader(listenerHeader, translate.Exactly(listener))
	other.InvertMatch = true
	match := translate.AnyPath()
	match.Headers = []*routev3.HeaderMatcher{other}
	return envoy.DirectResponse(match, http.StatusMisdirectedRequest, "this host needs a connection of its own")
}
