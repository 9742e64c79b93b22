package istio

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
)

// maxTargets limits the targets of every kind of policy.
const maxTargets = 16

// calledService is a Service whose own policy governs some requests.
type calledService struct {
	from   *source
	rule   *destinationRule
	subset string
}

func (c *conversion) markCalled(name traffic.Name, from *source, rule *destinationRule, subset string) {
	if _, known := c.called[name]; !known {
		c.called[name] = calledService{from, rule, subset}
	}
}

// serviceSettings returns those of a called Service's own policy, which has no ports.
func (c *conversion) serviceSettings(name traffic.Name) traffic.Settings {
	called := c.called[name]
	port := uint16(0)
	if s := c.services[name]; s != nil && len(s.ports) == 1 {
		port = uint16(s.ports[0].Port)
	}
	return called.rule.policyOf(called.subset, port).settings(nil)
}

// ruleSettings returns what a rule needs beside the policies of Services. In Istio a policy follows the destination. Here
// it follows the called Service, or at a gateway the backend.
func (c *conversion) ruleSettings(written *httpRule, targets []target, at place) (own traffic.Settings) {
	for _, t := range targets {
		c.warnOfTLS(t.policy)
	}
	if len(targets) == 0 {
		return own
	}
	largest := slices.MaxFunc(targets, func(a, b target) int { return cmp.Compare(a.Weight, b.Weight) })
	wanted := largest.policy.settings(written.retry)
	inherited := func(t target) traffic.Settings { return c.serviceSettings(cmp.Or(at.parent, t.Service)) }
	targets = slices.DeleteFunc(slices.Clone(targets), func(t target) bool { return t.Weight == 0 })
	for field, section := range reflect.ValueOf(&own).Elem().Fields() {
		of := func(s traffic.Settings) any { return reflect.ValueOf(s).FieldByIndex(field.Index).Interface() }
		differs := func(from func(target) traffic.Settings) bool {
			return slices.ContainsFunc(targets, func(t target) bool {
				return !reflect.DeepEqual(of(t.policy.settings(written.retry)), of(from(t)))
			})
		}
		if !differs(inherited) {
			continue
		}
		// A narrower policy cannot remove a section, so it sets limits that are never reached.
		lifted := wanted
		lifted.CircuitBreaker = cmp.Or(wanted.CircuitBreaker, &traffic.CircuitBreaker{MaxRequests: unlimited()})
		lifted.OutlierDetection = cmp.Or(wanted.OutlierDetection, &traffic.OutlierDetection{Consecutive5xxErrors: unlimited()})
		section.Set(reflect.ValueOf(of(lifted)))
		if differs(func(target) traffic.Settings { return wanted }) {
			c.warn(written.node, "all its destinations get the trafficPolicy of %s, because a rule has only one; "+
				"give them the same settings", largest.Service)
		}
	}
	return own
}

// warnOfTLS reports the modes that a sidecar does not use for a Service.
func (c *conversion) warnOfTLS(p destinationPolicy) {
	switch p.tls.get("mode").text() {
	case "SIMPLE", "MUTUAL":
		c.report(p.tls, "not converted, because sidecars start TLS only to an ExternalService; "+
			"let the program start it, or at a gateway write a BackendTLSPolicy")
	case "DISABLE":
		c.note(p.tls, "left out, because calls use mTLS exactly if both sides have a sidecar")
	}
}

func validateSettings(s traffic.Settings) []error {
	return (&traffic.Policy{TargetRefs: []traffic.TargetRef{{Kind: "Service", Name: "any"}}, Settings: s}).Validate()
}

// policies collects the targets that have the same settings.
type policies []traffic.Policy

func (ps *policies) add(target traffic.TargetRef, settings traffic.Settings) {
	if reflect.ValueOf(settings).IsZero() {
		return
	}
	for i := range *ps {
		if p := &(*ps)[i]; len(p.TargetRefs) < maxTargets && reflect.DeepEqual(p.Settings, settings) {
			p.TargetRefs = append(p.TargetRefs, target)
			return
		}
	}
	*ps = append(*ps, traffic.Policy{TargetRefs: []traffic.TargetRef{target}, Settings: settings})
}

func (c *conversion) writeRulePolicies(from *source, route traffic.Name, rules []routeRule) {
	var all policies
	for _, r := range rules {
		target := traffic.TargetRef{Kind: "HTTPRoute", Name: route.Name, SectionName: r.Name}
		all.add(target, r.settings)
		all.add(target, traffic.Settings{Fault: r.fault})
	}
	for _, p := range all {
		name := route.Name + "-" + p.TargetRefs[0].SectionName
		if p.Fault != nil {
			name += "-fault"
		}
		c.write(from, "TrafficPolicy", c.newName("TrafficPolicy", route.Namespace, name), p)
	}
}

// writeServicePolicies gives a TrafficPolicy to each Service that a route or a DestinationRule concerns.
func (c *conversion) writeServicePolicies() {
	for _, name := range slices.SortedFunc(maps.Keys(c.services), traffic.Name.Compare) {
		if rule := c.destinationRuleFor(hostOf(name)); rule != nil && c.services[name].parent == nil && rule.policy.hasSettings() {
			c.markCalled(name, rule.source, rule, "")
		}
	}
	for _, host := range slices.Sorted(maps.Keys(c.destinationRules)) {
		rule := c.destinationRules[host]
		if name, isService := c.serviceOf(host); isService {
			c.markCalled(name, rule.source, rule, "")
		}
	}
	for _, name := range slices.SortedFunc(maps.Keys(c.called), traffic.Name.Compare) {
		called := c.called[name]
		from := called.from
		if called.rule != nil {
			from = called.rule.source
		}
		policy := traffic.Policy{TargetRefs: []traffic.TargetRef{{Kind: "Service", Name: name.Name}}, Settings: c.serviceSettings(name)}
		c.write(from, "TrafficPolicy", c.newName("TrafficPolicy", name.Namespace, name.Name), policy)
		if called.rule != nil && called.subset == "" && (c.services[name] == nil || c.services[name].parent == nil) {
			c.writePortPolicies(name, called.rule)
		}
	}
	for _, rule := range c.destinationRules {
		if _, isService := c.serviceOf(rule.host); !isService && !rule.isUsed && (rule.policy.hasSettings() || !isMeshTLS(rule.policy)) {
			c.warn(rule.source.root, "left out, because its host is neither a Service nor an external ServiceEntry of the input; "+
				"add that object")
		}
		for _, s := range rule.subsets {
			if _, isService := c.serviceOf(rule.host); !isService && !rule.isWildcardOfServices() {
				c.warn(s.node, "left out, because only a Service can have subsets")
			}
		}
	}
}

func isMeshTLS(p destinationPolicy) bool {
	return p.tls.get("mode").text() == "ISTIO_MUTUAL" && len(p.ports) == 0
}

func (r *destinationRule) isWildcardOfServices() bool { return r.isUsed && r.host[0] == '*' }

// writePortPolicies gives a route to each port that has settings of its own and no route yet, because a policy can
// target no port.
func (c *conversion) writePortPolicies(name traffic.Name, rule *destinationRule) {
	c.warnOfTLS(rule.policy)
	for _, number := range slices.Sorted(maps.Keys(rule.policy.ports)) {
		p := rule.policy.ports[number]
		c.warnOfTLS(p)
		if c.routed[routedPort{name, number}] || reflect.DeepEqual(p.settings(nil), c.serviceSettings(name)) {
			continue
		}
		s := c.services[name]
		if s == nil || s.headless || !s.carriesHTTP(number) {
			c.warn(p.node, "left out, because only a port of HTTP can have settings of its own; "+
				"check that the Service %s is in the input, and declares it", name)
			continue
		}
		itself := destination{node: p.node, host: hostOf(name), port: number, weight: 1}
		written := &httpRule{node: p.node, name: "all", destinations: []destination{itself}}
		converted := c.convertRule(written, &candidate{}, place{listening: listening{[]string{meshGateway}, number, "http"}, parent: name})
		route := traffic.Route{Parents: []traffic.Parent{{Service: name, Port: number}}}
		c.writeRoute(p.node.source, name.Namespace, name.Name, route, []routeRule{converted.withoutMatches()})
	}
}
