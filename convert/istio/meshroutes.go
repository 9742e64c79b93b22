package istio

import (
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
)

type routedPort struct {
	service traffic.Name
	number  uint16
}

// convertMeshRoutes converts the VirtualServices of Services. Sidecars obey only the oldest of a host.
func (c *conversion) convertMeshRoutes() {
	owners := map[string]*virtualService{}
	for _, vs := range c.virtualServices {
		if !slices.Contains(vs.gateways, meshGateway) {
			continue
		}
		for _, h := range vs.hosts {
			name, isService := c.serviceOf(h.name)
			switch owner := owners[h.name]; {
			case owner == vs:
			case owner != nil:
				c.warn(h.node, "left out for calls inside the mesh, because sidecars obey only one VirtualService for a host, here %s; "+
					"pass only the one that is in use", owner.source.name)
			case !isService:
				c.externalRoutes = append(c.externalRoutes, externalRoute{vs, h})
			case !isExported(vs.exportTo, name.Namespace):
				c.warn(h.node, "left out, because it is only for callers in other namespaces; write a consumer route in each of them")
				continue
			case c.services[name] != nil && c.services[name].headless:
				c.warn(h.node, "left out, because a headless Service cannot have a route; give the Service a cluster IP")
			default:
				c.convertServiceRoute(vs, h, name)
			}
			if owners[h.name] == nil {
				owners[h.name] = vs
			}
		}
	}
}

func (c *conversion) convertServiceRoute(vs *virtualService, h host, name traffic.Name) {
	if vs.exportTo != nil {
		c.warn(vs.source.spec().get("exportTo"), "the route applies to the callers of all namespaces; "+
			"for only some, write a consumer route in each")
	}
	c.markCalled(name, vs.source, c.destinationRuleFor(h.name), "")
	type group struct {
		parents []traffic.Parent
		rules   []routeRule
	}
	var groups []*group
	ports := c.portsOf(vs, h, name)
	for _, port := range ports {
		at := place{listening: listening{[]string{meshGateway}, uint16(port.Port), "http"}, parent: name}
		var rules []routeRule
		vs.isServed = true
		if isOpaque(port) {
			rules = c.splitOf(vs, port, at)
		} else if entries := vs.entries(at.listening); entries != nil {
			rules = c.rulesOf(c.solve(entries, false), vs, at)
			if protocolOf(port) == access.Undeclared && len(ports) > 1 {
				c.warn(h.node, "port %d of the Service declares no protocol, and the route makes it HTTP; "+
					"set its appProtocol to http, grpc or tcp", port.Port)
			}
		}
		if rules == nil || !c.spend(len(groups)*len(rules)*10) {
			continue
		}
		i := slices.IndexFunc(groups, func(g *group) bool { return reflect.DeepEqual(g.rules, rules) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, &group{rules: rules})
		}
		groups[i].parents = append(groups[i].parents, traffic.Parent{Service: name, Port: at.port})
		c.routed[routedPort{name, at.port}] = true
		for _, r := range rules {
			for _, b := range (&traffic.Route{Rules: []traffic.RouteRule{r.RouteRule}}).BackendsOn(0) {
				c.isSplit[name] = c.isSplit[name] || b.Service != name
				c.links[[2]traffic.Name{name, b.Service}] = h.node
			}
		}
	}
	for _, g := range groups {
		c.writeRoute(vs.source, name.Namespace, vs.source.name.Name, traffic.Route{Parents: g.parents}, g.rules)
	}
}

// portsOf returns the ports of a host. If the input lacks its Service, they are those that the rules name, or zero for all.
func (c *conversion) portsOf(vs *virtualService, h host, name traffic.Name) (ports []corev1.ServicePort) {
	if s := c.services[name]; s != nil {
		return s.ports
	}
	c.warn(h.node, "the route may apply to the wrong ports; add the Service %s to the input", name)
	add := func(protocol string, number uint16) {
		if !slices.ContainsFunc(ports, func(p corev1.ServicePort) bool { return p.Port == int32(number) }) {
			ports = append(ports, corev1.ServicePort{Name: protocol, Port: int32(number)})
		}
	}
	for _, r := range vs.http {
		for _, m := range r.matches {
			add("http", m.port)
		}
	}
	for _, r := range vs.streams {
		add("tcp", r.port)
	}
	if len(ports) > 1 { // the rules of a route for all ports would be merged with those of each port
		ports = slices.DeleteFunc(ports, func(p corev1.ServicePort) bool { return p.Port == 0 })
	}
	return ports
}

// splitOf returns the rule that divides the connections of a port. A route would make any other port one of HTTP.
func (c *conversion) splitOf(vs *virtualService, port corev1.ServicePort, at place) []routeRule {
	i := slices.IndexFunc(vs.streams, func(r *streamRule) bool { return r.serverNames == nil && at.selects(r.port, r.gateways) })
	if i < 0 || protocolOf(port) != access.TCP {
		return nil
	}
	stream := vs.streams[i]
	stream.isUsed = true
	written := &httpRule{node: stream.node, owner: vs, name: "connections", destinations: stream.destinations}
	return []routeRule{c.convertRule(written, &candidate{}, at).withoutMatches()}
}

func (r routeRule) withoutMatches() routeRule {
	r.Matches = nil
	return r
}
