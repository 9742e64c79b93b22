package istio

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// A waypoint enforces policies for the Services that use it. Here their own sidecars do.

// waypointsOf returns those that the labels of a Service, of its pods or of its namespace name. It returns false if the input
// lacks the Namespace, whose labels would decide.
func (c *conversion) waypointsOf(s *service) (names []traffic.Name, isKnown bool) {
	if s.parent != nil {
		return c.waypointsOf(s.parent)
	}
	inherited, isKnown := c.namespaceLabels[s.name.Namespace]
	own := s.source.root.get("metadata", "labels").labels()
	holders := []labels{own}
	if own[waypointMark] == "" {
		holders = append(holders, inherited)
	}
	for _, w := range s.pods {
		holders = append(holders, w.labels)
	}
	for _, l := range holders {
		for _, key := range []string{waypointMark, waypointMark + "-canary"} {
			if name := l[key]; name != "" && name != "none" {
				names = lists.AppendNew(names, traffic.Name{Namespace: cmp.Or(l[key+"-namespace"], s.name.Namespace), Name: name})
			}
		}
	}
	return names, isKnown || own[waypointMark] != ""
}

// waypointUsers returns the Services whose waypoint a policy targets, or nil. A Gateway that the input lacks may be one.
func (c *conversion) waypointUsers(sc scope) (users map[traffic.Name]bool) {
	namespace := sc.source.name.Namespace
	var targets []traffic.Name
	for _, target := range sc.targets {
		name, isGateway := strings.CutPrefix(target, "Gateway/")
		class, exists := c.gatewayClasses[traffic.Name{Namespace: namespace, Name: name}]
		if isGateway && (!exists || strings.Contains(class, "waypoint")) {
			targets = append(targets, traffic.Name{Namespace: namespace, Name: name})
		}
	}
	targetsAll := namespace == c.mesh.rootNamespace && slices.Contains(sc.targets, "GatewayClass/istio-waypoint")
	if targets == nil && !targetsAll {
		return nil
	}
	isTarget := func(name traffic.Name) bool { return targetsAll || slices.Contains(targets, name) }
	users = map[traffic.Name]bool{}
	for _, s := range c.services {
		if !c.spend(20 + len(s.pods)) {
			break
		}
		switch names, isKnown := c.waypointsOf(s); {
		case slices.ContainsFunc(names, isTarget):
			users[s.name] = true
		case !isKnown && (targetsAll || s.name.Namespace == namespace):
			users[s.name] = true
			c.warn(sc.source.root, "it is applied to the Services of %s, which may use this as their waypoint; "+
				"add that Namespace and the Gateway to the input", s.name.Namespace)
		}
	}
	return users
}

// closeLayeredServices finds the Services for which both a waypoint and the pods have policies that allow. Istio requires
// both, and here they would be alternatives. That is harmless only if the pods admit nobody but the waypoint.
func (m *meshAccess) closeLayeredServices() {
	for _, s := range slices.SortedFunc(maps.Keys(m.governing), func(a, b *service) int { return a.name.Compare(b.name) }) {
		var ofWaypoint *authorization
		var hasOwn bool
		var own []alternative
		for _, p := range m.governing[s] {
			switch {
			case p.denies:
			case p.targets != nil:
				ofWaypoint = cmp.Or(ofWaypoint, p)
			default:
				hasOwn = true
				own = append(own, p.alternatives...)
			}
		}
		if ofWaypoint == nil || !hasOwn {
			continue
		}
		waypoints, _ := m.waypointsOf(s)
		isOther := func(caller string) bool {
			return !slices.ContainsFunc(waypoints, func(name traffic.Name) bool { return name.String() == caller })
		}
		admitsOthers := func(t alternative) bool {
			cl, matches := m.clauseOf(t, false)
			return !matches || len(t.constraints) > 1 || cl.callers == nil || slices.ContainsFunc(cl.callers, isOther)
		}
		if own != nil && !slices.ContainsFunc(own, admitsOthers) {
			continue
		}
		from := ofWaypoint.source
		m.warn(from.root, "%s refuses every request, because its pods also have policies that allow, and a request would need "+
			"only one of the two; merge them into one policy", s.name)
		closed := access.Policy{TargetRefs: []access.TargetRef{{Kind: "Service", Name: s.name.Name}}, Deny: []access.Rule{denyAll()}}
		m.writeAccess(from, false, traffic.Name{Namespace: s.name.Namespace, Name: s.name.Name + "-closed"}, closed, false)
	}
}
