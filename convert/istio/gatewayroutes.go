package istio

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// binding says that a VirtualService serves a host name through some of Istio's Gateways.
type binding struct {
	*virtualService
	through []string
	// number is the port that the first of their servers names.
	number uint16
}

// attachment is a host name of a listener.
type attachment struct {
	listener *listener
	host     string
}

// gatewayRoute has the rules that a VirtualService has at some attachments.
type gatewayRoute struct {
	owner       *virtualService
	rules       []routeRule
	attachments []attachment
}

func (c *conversion) convertGateways() {
	for _, g := range c.ingresses {
		listeners := c.listenersOf(g)
		if listeners == nil {
			continue
		}
		c.writeGateway(g, listeners)
		var routes []*gatewayRoute
		redirect := httpsRedirect(g)
		for _, l := range listeners {
			hosts := c.virtualHosts(g, l, redirect)
			switch l.servers[0].protocol {
			case gateway.HTTPProtocolType, gateway.HTTPSProtocolType:
				routes = c.addHTTPRoutes(routes, g, l, hosts, hostsAt(l, listeners, hosts))
			default:
				if g.edge.admitsStreams(l) {
					c.writeStreamRoutes(g, l, listeners, hosts)
				}
			}
		}
		g.edge.markExceptions(routes)
		for _, r := range routes {
			c.writeGatewayRoute(g, r)
		}
	}
	c.reportUnbound()
}

// httpsRedirect returns what Istio does for a server with that setting.
func httpsRedirect(g *gatewayPods) *virtualService {
	from := *g.source
	from.name = traffic.Name{Namespace: g.name.Namespace, Name: g.name.Name + "-to-https"}
	vs := &virtualService{source: &from, isRedirect: true}
	rule := &httpRule{node: g.source.root, owner: vs, name: "redirect", redirect: &traffic.Redirect{Scheme: "https", StatusCode: 301}}
	rule.matches = []*match{{node: rule.node, uri: stringMatch{value: "/"}}}
	vs.http = []*httpRule{rule}
	return vs
}

// virtualHosts returns the host names that the servers of a listener serve, each with its VirtualServices.
func (c *conversion) virtualHosts(g *gatewayPods, l *listener, redirect *virtualService) map[string][]binding {
	hosts := map[string][]binding{}
	bind := func(host string, vs *virtualService, s *server) {
		vs.isServed = true
		if s.redirects {
			vs = redirect
		}
		i := slices.IndexFunc(hosts[host], func(b binding) bool { return b.virtualService == vs })
		if i < 0 {
			i = len(hosts[host])
			hosts[host] = append(hosts[host], binding{virtualService: vs, number: s.number})
		}
		hosts[host][i].through = append(hosts[host][i].through, s.gateway)
	}
	for _, s := range l.servers {
		for _, admitted := range s.hosts {
			if s.redirects {
				bind(admitted.name, redirect, s)
			}
		}
		for _, vs := range c.virtualServices {
			isBound := slices.Contains(vs.gateways, s.gateway) && isExported(vs.exportTo, g.name.Namespace)
			if c.spend(1) && isBound && c.spend(len(vs.hosts)*len(s.hosts)) {
				for _, host := range s.admit(vs) {
					bind(host, vs, s)
				}
			}
		}
	}
	return hosts
}

// admit returns the host names that a VirtualService may serve at a server.
func (s *server) admit(vs *virtualService) (names []string) {
	for _, admitted := range s.hosts {
		if admitted.namespace != "*" && admitted.namespace != vs.source.name.Namespace {
			continue
		}
		for i, h := range vs.hosts {
			if common, ok := commonHost(admitted.name, h.name); ok && (common == "*" || traffic.IsHostname(common)) {
				vs.hosts[i].isBound = true
				names = append(names, common)
			}
		}
	}
	return names
}

// hostsAt returns the virtual hosts whose requests arrive at a listener, which are those that no narrower one covers.
func hostsAt[T any](l *listener, listeners []*listener, hosts map[string]T) []string {
	var siblings []string
	for _, other := range listeners {
		if other.servers[0].port == l.servers[0].port {
			siblings = append(siblings, other.host)
		}
	}
	all := slices.Sorted(maps.Keys(hosts))
	widest := narrowestCover(all, l.host)
	return slices.DeleteFunc(all, func(host string) bool { return host != widest && narrowestCover(siblings, host) != l.host })
}

func (c *conversion) addHTTPRoutes(
	routes []*gatewayRoute, g *gatewayPods, l *listener, hosts map[string][]binding, names []string,
) []*gatewayRoute {
	at := place{gateway: g, listening: listening{port: l.servers[0].number, scheme: strings.ToLower(string(l.servers[0].protocol))}}
	tables := map[string][]entry{}
	for _, host := range names {
		tables[host] = c.withoutRemovedHeaders(gatewayTable(hosts[host], at.listening))
	}
	names = slices.DeleteFunc(names, func(host string) bool { return tables[host] == nil })
	names = g.edge.splitHosts(l, names, hosts, tables)
	for _, host := range names {
		hasWider := slices.ContainsFunc(names, func(other string) bool { return other != host && covers(other, host) })
		if !c.spend(len(names) + 10*len(routes)) {
			break
		}
		h := newVirtualHost(g, l, host, names)
		s := c.solve(g.edge.splitTable(h, tables[host]), hasWider)
		at.guards = g.edge.guardsOf(h, s)
		for _, b := range hosts[host] {
			rules := c.rulesOf(s, b.virtualService, at)
			i := slices.IndexFunc(routes, func(r *gatewayRoute) bool {
				return r.owner == b.virtualService && reflect.DeepEqual(r.rules, rules)
			})
			if i < 0 {
				i = len(routes)
				routes = append(routes, &gatewayRoute{owner: b.virtualService, rules: rules})
			}
			routes[i].attachments = append(routes[i].attachments, attachment{l, host})
		}
	}
	return routes
}

// gatewayTable merges the VirtualServices of a host as Istio does: each ends at its first match for all requests, and
// those matches come last.
func gatewayTable(bindings []binding, at listening) []entry {
	var specific, general []entry
	for _, b := range bindings {
		at.gateways = b.through
		at.port = b.number
		entries := b.entries(at)
		if b.isRedirect {
			return entries
		}
		if i := slices.IndexFunc(entries, func(e entry) bool { return e.acceptsAll() }); i >= 0 {
			general = append(general, entries[i])
			entries = entries[:i]
		}
		specific = append(specific, entries...)
	}
	return append(specific, general...)
}

// withoutRemovedHeaders widens the refusals that depend on a header which a gateway removes, and warns of the other rules.
func (c *conversion) withoutRemovedHeaders(entries []entry) []entry {
	isRemoved := func(cond condition) bool {
		return cond.place == inHeader && traffic.RemovedBeforeRouting(cond.name, false)
	}
	for i, e := range entries {
		if has(e.conditions, attribute{inHeader, "x-forwarded-for"}) {
			c.warn(e.node, "at a gateway, x-forwarded-for lacks the addresses before the client's; use clientAddresses in an EdgePolicy")
		}
		removed := slices.IndexFunc(e.conditions, isRemoved)
		if removed < 0 {
			continue
		}
		const cause = "because a gateway removes the header %s; match another header, or use clientAddresses or preserve in an EdgePolicy"
		if e.rule.fixed == nil || e.rule.fixed.Status < 400 {
			c.warn(e.node, "its requests take a later rule, "+cause, e.conditions[removed].name)
			continue
		}
		c.warn(e.node, "refuses more requests than in Istio, "+cause, e.conditions[removed].name)
		wider := *e.match
		wider.conditions = slices.DeleteFunc(slices.Clone(e.conditions), isRemoved)
		entries[i].match = &wider
	}
	return entries
}

// writeGatewayRoute writes one route for all host names if that attaches it nowhere else, and otherwise one for each.
func (c *conversion) writeGatewayRoute(g *gatewayPods, r *gatewayRoute) {
	const maxHostnames, maxParents = 16, 32
	var hosts []string
	var listeners []*listener
	for _, a := range r.attachments {
		hosts = lists.AppendNew(hosts, a.host)
		listeners = lists.AppendNew(listeners, a.listener)
	}
	groups := [][]string{hosts}
	isExact := len(hosts) <= maxHostnames && len(listeners) <= maxParents && (len(hosts) == 1 || !slices.Contains(hosts, "*"))
	for _, l := range listeners {
		isExact = isExact && !slices.ContainsFunc(hosts, func(host string) bool {
			_, overlaps := commonHost(l.host, host)
			return overlaps && !slices.Contains(r.attachments, attachment{l, host})
		})
	}
	if !isExact {
		groups = slices.Collect(slices.Chunk(hosts, 1))
	}
	for _, group := range groups {
		var parents []traffic.GatewayParent
		for _, a := range r.attachments {
			if slices.Contains(group, a.host) {
				parents = lists.AppendNew(parents, traffic.GatewayParent{Kind: traffic.Gateway, Name: g.name, Listener: a.listener.name})
			}
		}
		if group[0] == "*" {
			group = nil
		}
		for some := range slices.Chunk(parents, maxParents) {
			name := r.owner.source.name
			route := traffic.Route{Gateways: some, Hostnames: group}
			if !c.writeRoute(r.owner.source.root.source, name.Namespace, name.Name, route, r.rules) && g.edge.routed != nil {
				g.edge.refuseAll(r.owner.source.root, "the requests of this object would get around their policies; correct it")
			}
		}
	}
}

// writeStreamRoutes converts the rules of tls for a listener that passes TLS through, and otherwise those of tcp.
func (c *conversion) writeStreamRoutes(g *gatewayPods, l *listener, listeners []*listener, hosts map[string][]binding) {
	first := l.servers[0]
	passesThrough := first.tls != nil && *first.tls.Mode == gateway.TLSModePassthrough
	chosen := map[string]*streamRule{}
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		for _, b := range hosts[host] {
			at := listening{gateways: b.through, port: b.number}
			for _, r := range b.streams {
				if passesThrough != (r.serverNames != nil) || !at.selects(r.port, r.gateways) {
					continue
				}
				if _, overlaps := commonHost(host, l.host); !passesThrough && overlaps { // the listener has chosen already
					chosen[l.host] = cmp.Or(chosen[l.host], r)
				}
				for _, name := range r.serverNames {
					if common, ok := commonHost(host, name); ok && c.spend(1) && chosen[common] == nil {
						chosen[common] = r
					}
				}
			}
		}
	}
	for _, host := range hostsAt(l, listeners, chosen) {
		c.writeStreamRoute(g, l, host, chosen[host])
	}
}

func (c *conversion) writeStreamRoute(g *gatewayPods, l *listener, host string, r *streamRule) {
	r.isUsed = true
	from := r.node.source
	parent := traffic.GatewayParent{Kind: traffic.Gateway, Name: g.name, Listener: l.name}
	route := traffic.Route{Gateways: []traffic.GatewayParent{parent}, Rules: []traffic.RouteRule{{}}}
	for _, d := range r.destinations {
		t, ok := c.resolve(d, place{gateway: g, listening: listening{port: l.servers[0].number}})
		if !ok {
			return
		}
		c.warnOfTLS(t.policy)
		route.Rules[0].Backends = append(route.Rules[0].Backends, t.Backend)
	}
	printed := gatewayapi.HTTPRouteSpec(from.name.Namespace, &route)
	var backends []gateway.BackendRef
	for _, b := range printed.Rules[0].BackendRefs {
		backends = append(backends, b.BackendRef)
	}
	kind := traffic.TCPRoute
	var spec any = gateway.TCPRouteSpec{CommonRouteSpec: printed.CommonRouteSpec, Rules: []gateway.TCPRouteRule{{BackendRefs: backends}}}
	if l.servers[0].tls != nil {
		if host == "*" {
			c.warn(r.node, "left out, because a TLSRoute needs host names; list them in place of *")
			return
		}
		kind = traffic.TLSRoute
		spec = gateway.TLSRouteSpec{
			CommonRouteSpec: printed.CommonRouteSpec,
			Hostnames:       []gateway.Hostname{gateway.Hostname(host)},
			Rules:           []gateway.TLSRouteRule{{BackendRefs: backends}},
		}
	}
	if c.write(from, string(kind), c.newName(string(kind), from.name.Namespace, from.name.Name), spec) {
		c.permit(from, kind, from.name.Namespace, route.Rules[0].Backends)
	}
}

// reportUnbound accounts for the gateways and the hosts that lead to no listener.
func (c *conversion) reportUnbound() {
	known := map[string]*gatewayPods{}
	for _, g := range c.ingresses {
		for _, name := range g.gateways {
			known[name] = g
		}
	}
	for _, vs := range c.virtualServices {
		hasIngress := false
		for _, name := range vs.gateways {
			if name != meshGateway && known[name] == nil {
				c.warn(cmp.Or(vs.source.spec().get("gateways"), vs.source.root), "not converted for the Gateway %.320s; "+
					"add it to the input", name)
			}
			if g := known[name]; g != nil && g.isEgress {
				vs.egress = g
			} else if g != nil {
				hasIngress = true
			}
		}
		for _, h := range vs.hosts {
			if _, isService := c.serviceOf(h.name); hasIngress && !h.isBound && !(isService && slices.Contains(vs.gateways, meshGateway)) {
				c.warn(h.node, "left out at the gateway, because no converted server admits this host name from this namespace")
			}
			if vs.egress != nil && !slices.Contains(vs.gateways, meshGateway) {
				c.warn(h.node, "left out, because an egress gateway has no routes; set via in the ExternalService")
			}
		}
	}
}
