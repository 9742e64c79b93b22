package envoystats

import (
	"cmp"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/xds/ir"
)

// isOfGatewayRule reports whether the series counts requests again, by the rule of an ingress gateway.
func (s *series) isOfGatewayRule() bool {
	return s.hasRequests() && strings.HasPrefix(s.target, ir.RuleTargetPrefix)
}

// readGatewayRule adds such a series. That of a rule which does not exist, or no longer does, is skipped.
func (m *reading) readGatewayRule(s series, histogram *metric) {
	s.target = strings.TrimPrefix(s.target, ir.RuleTargetPrefix)
	s.protocol = strings.TrimPrefix(s.protocol, ir.RuleProtocolPrefix)
	m.readForGatewayRule(s.item(ir.RouteItem), s, histogram)
}

// readCountedOnce adds a series of a service to the figures of a gateway's rule too, if it stands for both.
func (m *reading) readCountedOnce(s *series, histogram *metric) {
	if m.gateway != nil && s.hasRequests() && strings.Contains(s.flags, ","+ir.GatewayRouteItem+"=") {
		m.readForGatewayRule(s.item(ir.GatewayRouteItem), *s, histogram)
	}
}

func (m *reading) readForGatewayRule(rule string, s series, histogram *metric) {
	if strings.HasPrefix(s.target, ir.ObservedPrefix) { // only the internal listener knows the endpoint and the encryption
		s.endpoint = ""
		s.protocol = ""
	}
	if m.gateway != nil && (rule == "" || m.gateways.HasRule(m.gateway, rule)) {
		m.readForRoute(strings.Clone(cmp.Or(rule, signals.NoRule)), &s, histogram)
	}
}

// readServiceRule adds a series again, if it names a rule of the routes of its service.
func (m *reading) readServiceRule(s series, histogram *metric) {
	name := s.item(ir.RouteItem)
	if name == "" {
		return
	}
	var service *ir.Service
	switch d := s.destination(); d.kind {
	case signals.Federated:
		service = m.destinations.view.Service(d.service)
	case signals.Local:
		_, namespace := ir.WorkloadName(m.Caller)
		service = m.destinations.view.Local.Service(d.service, namespace)
	}
	if service == nil {
		return
	}
	rules := service.Rules[traffic.Envoy]
	if i := slices.IndexFunc(rules, func(r ir.Rule) bool { return r.Name == name }); i >= 0 {
		m.readForRoute(rules[i].Name, &s, histogram)
	}
}

func (m *reading) readForRoute(route string, s *series, histogram *metric) {
	m.route = route
	m.readRequests(s, histogram)
	m.route = ""
}

// ownAnswers returns the destination of the requests that a gateway answers by itself.
func ownAnswers(g *ingress.Gateway) destination {
	name := catalog.ServiceName(g.AsService())
	return destination{kind: signals.Gateway, service: name, version: name}
}

// separateRoutes moves the rows of rules out of the others.
func (m *reading) separateRoutes() {
	m.Rows = slices.DeleteFunc(m.Rows, func(row signals.Row) bool {
		if row.Route != "" {
			m.Routes = append(m.Routes, row)
		}
		return row.Route != ""
	})
}
