package istio

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/kinds/egress/external"
)

// externalRoute is a host of a VirtualService that is no Service.
type externalRoute struct {
	*virtualService
	host host
}

// entryPort is a port of a ServiceEntry.
type entryPort struct {
	node           *node
	number, target uint16
	protocol       external.Protocol
}

func (c *conversion) convertServiceEntries() {
	routes := map[string]*virtualService{}
	for _, r := range c.externalRoutes {
		routes[r.host.name] = r.virtualService
	}
	declared := map[string][]string{} // the names of the ExternalServices, by namespace
	hosts := map[string]bool{}
	for _, s := range c.objectsOf("ServiceEntry") {
		spec := s.spec()
		if spec.get("location").text() == "MESH_INTERNAL" || !spec.get("endpoints").isEmpty() || spec.get("workloadSelector") != nil {
			c.report(s.root, "not converted, because it lists its own endpoints; "+
				"create a Service or a StaticService with them, and call that")
			continue
		}
		spec.get("resolution").oneOf("NONE", "DNS", "DNS_ROUND_ROBIN", "DYNAMIC_DNS")
		namespaces := readExportTo(s)
		if namespaces == nil {
			namespaces = slices.DeleteFunc(c.namespaces(), func(name string) bool { return name == c.mesh.rootNamespace })
			namespaces = lists.AppendNew(namespaces, s.name.Namespace)
		}
		for _, service := range c.externalServices(s, routes, hosts) {
			for _, namespace := range namespaces {
				name := c.newName("ExternalService", namespace, s.name.Name)
				if c.spend(1) && c.write(s, "ExternalService", name, service) {
					declared[namespace] = append(declared[namespace], name.Name)
				}
			}
		}
	}
	for _, r := range c.externalRoutes {
		if !hosts[r.host.name] {
			c.warn(r.host.node, "left out for calls inside the mesh, because it is neither a Service's short or full name, "+
				"nor a host of a converted ServiceEntry; pods that call it get what DNS answers, so let them call the Service")
		}
	}
	c.writeEgressPolicies(declared)
}

// externalServices returns one spec for all hosts of an entry that have the same settings. It adds them to converted.
func (c *conversion) externalServices(s *source, routes map[string]*virtualService, converted map[string]bool) (all []*external.Spec) {
	ports := readEntryPorts(s.spec().get("ports"))
	var networks []string
	for _, n := range s.spec().get("addresses").items() {
		// If Istio resolves the host itself, a single address may be one that only the sidecars know.
		isReal := strings.Contains(n.text(), "/") || cmp.Or(s.spec().get("resolution").text(), "NONE") == "NONE"
		if network, err := parseNetwork(n.text()); err == nil && isReal {
			networks = append(networks, network)
		} else {
			c.warn(n, "left out, because there are no virtual addresses; "+
				"let programs dial the host name, or list a real address in networks")
		}
	}
	type origin struct {
		rule       *destinationRule
		route      *virtualService
		isWildcard bool
	}
	latest := map[origin]*external.Spec{}
	for _, n := range s.spec().get("hosts").items() {
		host := strings.ToLower(n.text())
		from := origin{c.destinationRuleFor(host), routes[host], external.IsWildcard(host)}
		spec := &external.Spec{Hosts: []string{host}, Networks: networks}
		c.configureExternal(spec, ports, from.rule, from.route)
		if errs := spec.Validate(); len(errs) > 0 {
			c.warn(n, "left out; correct it, or write its ExternalService yourself: %v", errs[0])
			continue
		}
		converted[host] = true
		if same := latest[from]; same != nil && len(same.Hosts) < maxTargets {
			same.Hosts = lists.AppendNew(same.Hosts, host)
		} else {
			latest[from] = spec
			all = append(all, spec)
		}
	}
	return all
}

func readEntryPorts(written *node) (ports []entryPort) {
	for _, n := range written.items() {
		n.get("name").mark(skipped)
		p := entryPort{node: n, number: n.get("number").port(), protocol: external.TCP}
		p.target = cmp.Or(n.get("targetPort").port(), p.number)
		switch strings.ToUpper(n.get("protocol").text()) {
		case "HTTP", "HTTP2", "GRPC", "GRPC-WEB":
			p.protocol = external.HTTP
		case "HTTPS", "TLS":
			p.protocol = external.TLS
		}
		ports = append(ports, p)
	}
	return ports
}

// configureExternal fills in a spec with one host. The rule and the route may be nil.
func (c *conversion) configureExternal(spec *external.Spec, ports []entryPort, rule *destinationRule, route *virtualService) {
	host := spec.Hosts[0]
	var request *httpRule
	var policy destinationPolicy
	for i, p := range ports {
		written := c.externalRule(route, host, p, spec)
		dialed := p.number
		if written != nil {
			dialed = cmp.Or(written.destinations[0].port, p.number)
		}
		if j := slices.IndexFunc(ports, func(other entryPort) bool { return other.number == dialed }); j >= 0 {
			p.target = ports[j].target
		}
		own := rule.policyOf("", dialed)
		if i == 0 || !policy.hasSettings() {
			policy = own
		} else if own.node != policy.node && own.hasSettings() {
			c.warn(own.node, "left out, because all ports of an ExternalService have the same settings; "+
				"give this port a ServiceEntry of its own")
		}
		port := external.Port{Port: int32(p.number), Protocol: p.protocol, TLS: c.origination(own.tls, host, p)}
		switch {
		case external.IsWildcard(host) && p.protocol != external.TLS:
			c.warn(p.node, "left out for %s, because a wildcard requires the protocol TLS; list the host names", host)
			continue
		case port.TLS == nil && p.target != p.number:
			c.warn(p.node, "the calls go to port %d instead of %d, because only the start of TLS changes a port", p.number, p.target)
		}
		spec.Ports = append(spec.Ports, port)
		request = cmp.Or(request, written)
	}
	c.applyExternalSettings(spec, policy, cmp.Or(request, &httpRule{}))
}

func (c *conversion) applyExternalSettings(spec *external.Spec, policy destinationPolicy, request *httpRule) {
	settings := policy.settings(request.retry)
	spec.CircuitBreaker = settings.CircuitBreaker
	spec.OutlierDetection = settings.OutlierDetection
	if slices.ContainsFunc(spec.Ports, func(p external.Port) bool { return p.Protocol == external.HTTP }) {
		spec.Retry = settings.Retry
	}
	spec.Fault = request.fault
	timeouts := external.Timeouts{Timeouts: traffic.Timeouts{Request: request.timeout, BackendRequest: request.tryTimeout}}
	if policy.pool != nil {
		timeouts.Connect = policy.pool.tcp.get("connectTimeout").duration()
		if idle := policy.pool.tcp.get("idleTimeout").duration(); idle != nil && *idle > 0 {
			timeouts.Idle = idle
		}
	}
	if timeouts != (external.Timeouts{}) {
		spec.Timeouts = &timeouts
	}
	if b := policy.loadBalancer; b != nil && (b.ConsistentHash != nil || b.SlowStart != nil) {
		c.warn(policy.node, "its loadBalancer is left out, because an ExternalService has no endpoints to choose among")
	}
}

// externalRule returns the rule of HTTP that governs all requests to a port, or nil. An ExternalService has no routes, so
// a rule converts only if it leads to the host itself, or to the egress gateway.
func (c *conversion) externalRule(vs *virtualService, host string, p entryPort, spec *external.Spec) *httpRule {
	if vs == nil {
		return nil
	}
	at := listening{gateways: []string{meshGateway}, port: p.number, scheme: "http"}
	leadsThere := func(destinations []destination) bool {
		return len(destinations) == 1 && destinations[0].host == host && destinations[0].subset == ""
	}
	if spec.Via = vs.egressGateway(); spec.Via != "" {
		c.warn(vs.source.root, `its calls fail until you create the EgressGateway %s with "federator apply"; `+
			"of its rules, only the port, the timeout and the retries toward the host are converted", spec.Via)
		if p.protocol != external.HTTP {
			return nil
		}
		return lists.First(vs.http, func(r *httpRule) bool { return leadsThere(r.destinations) })
	}
	vs.isServed = true
	if p.protocol != external.HTTP {
		for _, r := range vs.streams {
			if at.selects(r.port, r.gateways) && leadsThere(r.destinations) && cmp.Or(r.destinations[0].port, p.number) == p.number {
				r.isUsed = true // it changes nothing
			}
		}
		return nil
	}
	entries := vs.entries(at)
	if entries == nil {
		return nil
	}
	r := entries[0].rule
	changesRequest := r.newHost+r.newPath != "" || r.headers != headerChanges{} || r.mirrors != nil || r.cors != nil ||
		r.fixed != nil || r.fails
	if !entries[0].acceptsAll() || !leadsThere(r.destinations) || changesRequest || r.destinations[0].headers != (headerChanges{}) {
		for _, e := range entries {
			e.rule.isUsed = true
			c.warn(e.rule.node, "left out for %s, because an ExternalService has no routes, and passes all requests on unchanged; "+
				"create a Service with the server's addresses, and route that", host)
		}
		return nil
	}
	r.isUsed = true
	return r
}

// egressGateway returns the name of the gateway through which the object sends calls, or "".
func (vs *virtualService) egressGateway() string {
	if vs.egress != nil {
		return vs.egress.name.Name
	}
	destinations := lists.FlatMap(vs.http, func(r *httpRule) []destination { return r.destinations })
	for _, r := range vs.streams {
		destinations = append(destinations, r.destinations...)
	}
	if slices.ContainsFunc(destinations, func(d destination) bool { return strings.HasPrefix(d.host, "istio-egressgateway.") }) {
		return "egressgateway"
	}
	return ""
}

// origination returns the TLS that the sidecar starts, or nil.
func (c *conversion) origination(n *node, host string, p entryPort) *external.Origination {
	mode := n.get("mode").text()
	switch {
	case mode != "SIMPLE" && mode != "MUTUAL":
		return nil
	case p.protocol == external.TLS: // it is the target of another port, or the program starts TLS itself
		return nil
	case p.protocol == external.TCP:
		c.report(n, "not converted, so the program's plaintext would leave the cluster: sidecars start TLS only for HTTP; "+
			"let the program start it")
		return nil
	}
	if sni := n.get("sni"); !strings.EqualFold(sni.text(), host) && sni != nil {
		c.warn(sni, "the server name is always the host name %s, and the certificate must have it", host)
	}
	tls := &external.Origination{Port: int32(p.target)}
	if secret := n.get("credentialName"); mode == "MUTUAL" && secret != nil {
		tls.ClientCertificateRef = &external.CertificateRef{Name: secret.text()}
		c.warn(secret, "annotate the calling pods with federator.dev/client-certificates: "+
			"%.253s, and copy a private CA into caCertificates", secret.text())
	} else if mode == "MUTUAL" {
		c.warn(n, "no client certificate is sent; put it into a Secret, and set clientCertificateRef")
	}
	if names := n.get("subjectAltNames"); names != nil && !slices.Contains(names.texts(), host) {
		c.warn(names, "the certificate must have the host name %s instead", host)
	}
	return tls
}

// writeEgressPolicies converts REGISTRY_ONLY. Each namespace may call the ExternalServices that it was given.
func (c *conversion) writeEgressPolicies(declared map[string][]string) {
	mode := c.mesh.get("outboundTrafficPolicy", "mode")
	if mode.oneOf("ALLOW_ANY", "REGISTRY_ONLY") == "ALLOW_ANY" {
		return
	}
	c.write(mode.source, "FederationPolicy", c.newName("FederationPolicy", "", "istio-egress"),
		map[string]any{"egress": egress.Policy{DefaultDeny: true}})
	for _, namespace := range slices.Sorted(maps.Keys(declared)) {
		policy := egress.Policy{DefaultDeny: true}
		for names := range slices.Chunk(declared[namespace], 64) {
			policy.Allow = append(policy.Allow, egress.Rule{ExternalServices: names})
		}
		c.write(mode.source, "EgressPolicy", c.newName("EgressPolicy", namespace, "registry-only"), policy)
	}
}
