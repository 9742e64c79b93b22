package istio

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// scope says which pods a policy governs.
type scope struct {
	source *source
	// everywhere is true if it reaches beyond its own namespace.
	everywhere bool
	// selector is nil unless the policy has one, and targets unless it has targetRefs, which are written KIND/NAME.
	selector labels
	targets  []string
	// users are the Services whose waypoint it targets.
	users map[traffic.Name]bool
}

// readScope reads a policy's selector or targets. In the root namespace, the selectors of only some kinds reach further.
func (c *conversion) readScope(s *source, selectsEverywhere bool) scope {
	sc := scope{source: s}
	spec := s.spec()
	if selector := spec.get("selector", "matchLabels").labels(); len(selector) > 0 {
		sc.selector = selector
	}
	refs := spec.get("targetRefs").items()
	if ref := spec.get("targetRef"); ref != nil {
		refs = append(slices.Clip(refs), ref)
	}
	for _, ref := range refs {
		ref.get("group").mark(skipped)
		ref.get("namespace").mark(skipped) // it must be the policy's own
		sc.targets = append(sc.targets, ref.get("kind").text()+"/"+ref.get("name").text())
	}
	sc.everywhere = s.name.Namespace == c.mesh.rootNamespace && sc.targets == nil && (sc.selector == nil || selectsEverywhere)
	sc.users = c.waypointUsers(sc)
	return sc
}

// isWide reports whether the policy governs all pods that it reaches.
func (sc scope) isWide() bool { return sc.selector == nil && sc.targets == nil }

func (sc scope) reaches(namespace string) bool {
	return sc.everywhere || namespace == sc.source.name.Namespace
}

// governs reports whether the policy governs all pods of a Service.
func (sc scope) governs(s *service) bool {
	switch {
	case sc.users[s.name] || s.parent != nil && sc.users[s.parent.name]:
		return true
	case !sc.reaches(s.name.Namespace):
		return false
	case sc.targets != nil:
		return slices.Contains(sc.targets, "Service/"+s.name.Name) || s.parent != nil && sc.governs(s.parent)
	}
	isLeftOut := func(w *workload) bool { return !sc.selector.selects(w.labels) }
	return sc.selector.selects(s.selector) || s.pods != nil && !slices.ContainsFunc(s.pods, isLeftOut)
}

// governsSome reports whether it governs some pods of a Service but not all, or may do so because the input lacks them.
func (sc scope) governsSome(s *service) bool {
	if sc.selector == nil || len(s.selector) == 0 || !sc.reaches(s.name.Namespace) || sc.governs(s) {
		return false
	}
	_, possible := s.selector.and(sc.selector)
	return possible && (s.pods == nil || slices.ContainsFunc(s.pods, func(w *workload) bool { return sc.selector.selects(w.labels) }))
}

func (sc scope) governsGateway(g *gatewayPods) bool {
	if sc.targets != nil {
		return g.isAPIGateway && (sc.reaches(g.name.Namespace) && slices.Contains(sc.targets, "Gateway/"+g.name.Name) ||
			slices.Contains(sc.targets, "GatewayClass/istio"))
	}
	// The namespace of an unknown deployment is only a guess.
	isSelected := func(w *workload) bool { return sc.selector.selects(w.labels) }
	return slices.ContainsFunc(g.podsOrUnknown(), isSelected) && (sc.reaches(g.name.Namespace) || !g.isKnown && sc.selector != nil)
}

// meshServices returns the Services that a policy reaches, without those of Istio's gateways.
func (c *conversion) meshServices(sc scope) []*service {
	namespaces := []string{sc.source.name.Namespace}
	if sc.everywhere || len(sc.users) > 0 {
		namespaces = c.namespaces()
	}
	return lists.FlatMap(namespaces, c.meshServicesIn)
}

func (c *conversion) meshServicesIn(namespace string) []*service {
	if !c.spend(len(c.servicesIn[namespace]) * (5 + len(c.ingresses))) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(c.servicesIn[namespace]), func(s *service) bool {
		isOwnedBy := func(g *gatewayPods) bool { return g.name.Namespace == namespace && s.selector.selects(g.labels) }
		if s.pods != nil {
			return len(s.ports) == 0 || !slices.ContainsFunc(s.pods, func(w *workload) bool { return !w.isGateway })
		}
		return len(s.ports) == 0 || len(s.selector) == 0 || slices.ContainsFunc(c.ingresses, isOwnedBy)
	})
}

func (c *conversion) governed(sc scope) []*service {
	return slices.DeleteFunc(c.meshServices(sc), func(s *service) bool { return !sc.governs(s) })
}

func (c *conversion) selectsGateway(sc scope) bool {
	return !sc.isWide() && slices.ContainsFunc(c.ingresses, sc.governsGateway)
}

// namespacesOfPods returns those in which a policy's selector matches a workload other than a gateway, with or without a Service.
func (c *conversion) namespacesOfPods(sc scope) []string {
	if sc.selector == nil {
		return nil
	}
	namespaces := []string{sc.source.name.Namespace}
	if sc.everywhere {
		namespaces = c.namespaces()
	}
	return slices.DeleteFunc(namespaces, func(namespace string) bool {
		isSelected := func(w *workload) bool { return !w.isGateway && sc.selector.selects(w.labels) }
		return !c.spend(len(c.workloadsIn[namespace])) || !slices.ContainsFunc(c.workloadsIn[namespace], isSelected)
	})
}

func (c *conversion) selectsOnlyGateways(sc scope) bool {
	return c.selectsGateway(sc) && len(c.governed(sc)) == 0 && len(c.namespacesOfPods(sc)) == 0
}

// separate writes a Service for the selected pods of each Service that also has others. A pod obeys the policies of all
// its Services, so a policy on the new one governs exactly those pods.
func (c *conversion) separate(sc scope) {
	for _, s := range c.meshServices(sc) {
		if s.parent != nil || !sc.governsSome(s) || s.pods == nil && c.selectsGateway(sc) {
			continue
		}
		var values []string
		for _, key := range slices.Sorted(maps.Keys(sc.selector)) {
			if s.selector[key] == "" {
				values = append(values, sc.selector[key])
			}
		}
		if part := c.narrowed(sc.source, s, strings.Join(values, "-"), sc.selector); part != nil && s.pods == nil {
			c.note(sc.source.root, "it may select pods of %s, which get the Service %s; "+
				"to avoid that, add their workload to the input", s.name, part.name.Name)
		}
	}
}

// warnOfUnlistedPorts says that a default now covers the ports that no Service of the input leads to. A policy here
// targets Services, so that is the only way to protect the other ports of the selected pods.
func (c *conversion) warnOfUnlistedPorts(n *node, namespace, effect string) {
	const text = "in the namespace %s, ports without a Service in the input %s"
	for _, w := range c.workloadsIn[namespace] {
		for _, p := range w.ports {
			leadsThere := func(s *service) bool {
				return slices.Contains(s.pods, w) && slices.ContainsFunc(s.ports, func(own corev1.ServicePort) bool {
					return slices.Contains(s.podPorts(own), uint16(p.ContainerPort))
				})
			}
			if c.spend(len(c.servicesIn[namespace])) && !slices.ContainsFunc(c.servicesIn[namespace], leadsThere) {
				c.warn(n, text+", such as port %d of %s; give it a Service, and convert again",
					namespace, effect, p.ContainerPort, w.source)
				return
			}
		}
	}
	if len(c.meshServicesIn(namespace)) == 0 {
		c.warn(n, text+"; add its Services and workloads to the input", namespace, effect)
		return
	}
	c.note(n, text+"; that includes future Services, until a policy names them", namespace, effect)
}

// byNamespace groups Services, and sorts the groups.
func byNamespace(services []*service) (groups [][]*service) {
	for _, s := range slices.SortedFunc(slices.Values(services), func(a, b *service) int { return traffic.Name.Compare(a.name, b.name) }) {
		if last := len(groups) - 1; last >= 0 && groups[last][0].name.Namespace == s.name.Namespace {
			groups[last] = append(groups[last], s)
		} else {
			groups = append(groups, []*service{s})
		}
	}
	return groups
}
