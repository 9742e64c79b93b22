package istio

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// meshGateway stands for all sidecars.
const meshGateway = "mesh"

type virtualService struct {
	source *source
	hosts  []host
	// gateways has meshGateway, or names as NAMESPACE/NAME.
	gateways []string
	// exportTo is nil for all namespaces.
	exportTo []string
	http     []*httpRule
	// streams are the rules of tls, and then those of tcp.
	streams []*streamRule
	// isServed is true once a Service or a listener has considered its rules.
	isServed bool
	// isRedirect is true for the one that stands for a server's httpsRedirect.
	isRedirect bool
	// egress is the egress gateway among its gateways, or nil.
	egress *gatewayPods
}

type host struct {
	node *node
	name string
	// isBound is true if a server of a gateway admits it.
	isBound bool
}

type destination struct {
	node         *node
	host, subset string
	port         uint16
	weight       uint32
	headers      headerChanges
}

// streamRule is a rule for connections, with one of its matches.
type streamRule struct {
	node *node
	// serverNames is nil in a rule of tcp.
	serverNames  []string
	port         uint16
	gateways     []string
	destinations []destination
	isUsed       bool
}

func (c *conversion) readVirtualServices() {
	byName := map[traffic.Name]*virtualService{}
	for _, s := range c.objectsOf("VirtualService") {
		byName[s.name] = c.readVirtualService(s)
		c.virtualServices = append(c.virtualServices, byName[s.name])
	}
	for _, vs := range c.virtualServices {
		if len(vs.hosts) > 0 {
			c.expandDelegates(vs, byName)
		}
	}
}

func (c *conversion) readVirtualService(s *source) *virtualService {
	spec := s.spec()
	vs := &virtualService{source: s, gateways: gatewayNames(spec.get("gateways"), s.name.Namespace), exportTo: readExportTo(s)}
	if vs.gateways == nil {
		vs.gateways = []string{meshGateway}
	}
	for _, n := range spec.get("hosts").items() {
		vs.hosts = append(vs.hosts, host{node: n, name: c.canonicalHost(n.text(), s.name.Namespace)})
	}
	vs.http = lists.Map(spec.get("http").items(), func(n *node) *httpRule { return c.readHTTPRule(vs, n) })
	for _, n := range spec.get("tls").items() {
		vs.streams = append(vs.streams, c.readStreamRules(n, true)...)
	}
	for _, n := range spec.get("tcp").items() {
		vs.streams = append(vs.streams, c.readStreamRules(n, false)...)
	}
	return vs
}

// readExportTo returns the namespaces that see an object, or nil for all.
func readExportTo(s *source) (namespaces []string) {
	for _, name := range s.spec().get("exportTo").texts() {
		switch name {
		case "*":
			return nil
		case ".":
			name = s.name.Namespace
		}
		namespaces = append(namespaces, name)
	}
	return namespaces
}

func isExported(exportTo []string, namespace string) bool {
	return exportTo == nil || slices.Contains(exportTo, namespace)
}

func (c *conversion) readDestination(n *node) destination {
	return destination{
		node:   n,
		host:   c.canonicalHost(n.get("host").text(), n.source.name.Namespace),
		subset: n.get("subset").text(),
		port:   n.get("port", "number").port(),
	}
}

func (c *conversion) readDestinations(route *node, withHeaders bool) (all []destination) {
	for _, n := range route.items() {
		if n.get("destination") == nil {
			n.refuse("a destination")
			continue
		}
		d := c.readDestination(n.get("destination"))
		d.weight = n.get("weight").number(traffic.MaxWeight)
		if withHeaders {
			d.headers = c.readHeaders(n.get("headers"))
		}
		all = append(all, d)
	}
	if len(all) == 1 {
		all[0].weight = cmp.Or(all[0].weight, 1)
	}
	return all
}

func (c *conversion) readStreamRules(n *node, isTLS bool) (all []*streamRule) {
	destinations := c.readDestinations(n.get("route"), false)
	if n.get("match").isEmpty() && !isTLS {
		n.get("match").mark(skipped)
		return []*streamRule{{node: n, destinations: destinations}}
	}
	for _, m := range n.get("match").items() {
		r := &streamRule{node: m, port: m.get("port").port(), gateways: gatewayNames(m.get("gateways"), n.source.name.Namespace)}
		r.destinations = destinations
		if isTLS {
			r.serverNames = []string{}
			for _, name := range m.get("sniHosts").texts() {
				r.serverNames = append(r.serverNames, strings.ToLower(name))
			}
		}
		if m.firstUnread() != nil {
			c.warn(m, "left out, because one of its conditions cannot be converted; its connections take a later rule")
			continue
		}
		all = append(all, r)
	}
	if all == nil && n.get("match").isEmpty() {
		n.refuse("a rule with a match")
	}
	return all
}

// listening describes where a table of routes is used.
type listening struct {
	// gateways has meshGateway, or the names of Istio's Gateways.
	gateways []string
	// port is zero if the Service is not in the input.
	port   uint16
	scheme string
}

func (at listening) isMesh() bool { return slices.Contains(at.gateways, meshGateway) }

func (at listening) selects(port uint16, gateways []string) bool {
	isNamed := func(name string) bool { return slices.Contains(gateways, name) }
	return (port == 0 || port == at.port) && (gateways == nil || slices.ContainsFunc(at.gateways, isNamed))
}

// entries returns the lines that the object adds to a table.
func (vs *virtualService) entries(at listening) (all []entry) {
	vs.isServed = true
	for _, rule := range vs.http {
		for _, m := range rule.matches {
			if at.selects(m.port, m.gateways) && m.scheme.accepts(at.scheme) {
				rule.isConsidered = true
				all = append(all, entry{m, rule})
			}
		}
	}
	return all
}

// expandDelegates replaces each rule that delegates with those of its delegate. They stay in the delegating object's route.
func (c *conversion) expandDelegates(vs *virtualService, byName map[traffic.Name]*virtualService) {
	var rules []*httpRule
	for _, root := range vs.http {
		n := root.node.get("delegate")
		if n == nil {
			rules = append(rules, root)
			continue
		}
		name := traffic.Name{Namespace: cmp.Or(n.get("namespace").text(), vs.source.name.Namespace), Name: n.get("name").text()}
		delegate := byName[name]
		if delegate == nil || len(delegate.hosts) > 0 || !isExported(delegate.exportTo, vs.source.name.Namespace) {
			c.warn(n, "the rule answers 500, because the input has no VirtualService %.320s that can be a delegate; add it", name)
			rules = append(rules, root)
			continue
		}
		delegate.isServed = true
		for _, leaf := range delegate.http {
			if c.spend(len(root.matches)*len(leaf.matches)*100) && len(rules) < traffic.MaxRules {
				rules = append(rules, c.delegated(root, leaf))
			}
		}
	}
	if len(rules) >= traffic.MaxRules {
		c.spend(maxSteps)
	}
	vs.http = rules
}

// delegated returns a delegate's rule, with the conditions and the settings that it inherits.
func (c *conversion) delegated(root, leaf *httpRule) *httpRule {
	merged := *leaf
	merged.owner = root.owner
	merged.name = fmt.Sprint(leaf.node.source.name.Name, "-", leaf.name)
	merged.matches = nil
	for _, wide := range root.matches {
		for _, narrow := range leaf.matches {
			if m := mergeMatches(wide, narrow); m != nil {
				merged.matches = append(merged.matches, m)
			}
		}
	}
	if merged.matches == nil && leaf.matches != nil && root.matches != nil {
		c.note(leaf.node, "left out, because Istio ignores a rule whose matches are not within those of %s", root.node.source)
	}
	if leaf.node.get("rewrite") == nil && leaf.redirect == nil {
		merged.newPath = root.newPath
		merged.pattern = root.pattern
		merged.newHost = root.newHost
		merged.fails = merged.fails || root.fails
	}
	if leaf.node.get("headers") == nil {
		merged.headers = root.headers
	}
	if leaf.mirrors == nil {
		merged.mirrors = root.mirrors
	}
	if leaf.retry == nil {
		merged.retry = root.retry
		merged.tryTimeout = root.tryTimeout
	}
	merged.timeout = cmp.Or(leaf.timeout, root.timeout)
	merged.fault = cmp.Or(leaf.fault, root.fault)
	merged.fixed = cmp.Or(leaf.fixed, root.fixed)
	merged.cors = cmp.Or(leaf.cors, root.cors)
	return &merged
}

// mergeMatches returns nil unless each condition of the narrow match is within that of the wide one.
func mergeMatches(wide, narrow *match) *match {
	isWithin := func(a, b stringMatch) bool {
		return b.kind == prefixMatch && a.kind != regexMatch && strings.HasPrefix(a.value, b.value) ||
			a.kind == b.kind && a.value == b.value
	}
	m := *narrow
	switch anyPath := (stringMatch{value: "/"}); {
	case narrow.node.get("uri") == nil:
		m.uri = wide.uri
	case wide.uri != anyPath && !isWithin(narrow.uri, wide.uri):
		return nil
	}
	m.conditions = slices.Clone(narrow.conditions)
	for _, cond := range wide.conditions {
		i := slices.IndexFunc(m.conditions, func(own condition) bool { return own.attribute == cond.attribute })
		if i < 0 {
			m.conditions = append(m.conditions, cond)
		} else if !isWithin(m.conditions[i].stringMatch, cond.stringMatch) {
			return nil
		}
	}
	m.port = cmp.Or(narrow.port, wide.port)
	m.scheme = cmp.Or(narrow.scheme, wide.scheme)
	if m.gateways == nil {
		m.gateways = wide.gateways
	}
	if wide.port != 0 && m.port != wide.port {
		return nil
	}
	return &m
}

// reportUnusedRules accounts for the rules that were read, and are in no route.
func (c *conversion) reportUnusedRules() {
	for _, vs := range c.virtualServices {
		switch {
		case len(vs.hosts) == 0 && !vs.isServed:
			c.warn(vs.source.root, "left out, because it has no hosts, and no VirtualService of the input delegates to it")
		case len(vs.hosts) == 0 || !vs.isServed: // each host has a remark
		default:
			for _, rule := range vs.http {
				if !rule.isUsed && rule.isConsidered {
					c.note(rule.node, "left out, because earlier rules take all its requests")
				} else if !rule.isUsed && rule.matches != nil {
					c.warn(rule.node, "left out, because it applies to no port of HTTP; check its ports and gateways")
				}
			}
			for _, rule := range vs.streams {
				if !rule.isUsed {
					c.warn(rule.node, "left out: it must be the first rule for a listener of its protocol, "+
						"or a rule of tcp for a Service's port that is declared as TCP")
				}
			}
		}
	}
}
