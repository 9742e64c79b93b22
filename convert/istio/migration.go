package istio

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// This file decides which access rules get the [IdentityLabel], and so wait until the last caller has moved.
//
// A caller with Istio's sidecar has no identity here, so a rule that names callers would refuse it. All other rules apply
// from the start, because the pods lose Istio's rules with its sidecar. The rules that allow are alternatives, so those of a
// Service wait together.
//
// A Service that a gateway publishes cannot wait if its rules hold the gateway to less than everything: the internet would
// get the rest. Its rules apply from the start too, with a warning. Where they are in an object for a whole namespace that
// must wait, the Service gets a copy, which changes nothing once both are applied.

// publication is a port of a Service to which a gateway sends requests.
type publication struct {
	gateway *gatewayPods
	service traffic.Name
	port    uint16
}

// readPublications adds those of the HTTPRoutes in the input, which stay as they are.
func (c *conversion) readPublications() {
	for _, s := range c.sources {
		if s.group != gatewayGroup {
			continue
		}
		nameOf := func(ref *node) traffic.Name {
			return traffic.Name{Namespace: cmp.Or(ref.get("namespace").text(), s.name.Namespace), Name: ref.get("name").text()}
		}
		for _, parent := range s.spec().get("parentRefs").items() {
			i := slices.IndexFunc(c.ingresses, func(g *gatewayPods) bool { return g.isAPIGateway && g.name == nameOf(parent) })
			if i < 0 || !c.spend(len(c.ingresses)) {
				continue
			}
			for _, rule := range s.spec().get("rules").items() {
				for _, backend := range rule.get("backendRefs").items() {
					c.publish(publication{c.ingresses[i], nameOf(backend), backend.get("port").port()})
				}
			}
		}
	}
}

func (c *conversion) publish(p publication) {
	if namespace := p.service.Namespace; c.spend(len(c.published[namespace])) {
		c.published[namespace] = lists.AppendNew(c.published[namespace], p)
	}
}

// publicationsOf returns those that reach the pods of a Service.
func (c *conversion) publicationsOf(s *service) (all []publication) {
	for _, p := range c.published[s.name.Namespace] {
		wider := c.services[p.service]
		if c.spend(1) && wider != nil && len(wider.selector) > 0 && wider.selector.selects(s.selector) {
			all = append(all, p)
		}
	}
	return all
}

func (t alternative) namesCallers() bool { return t.has(callerKeys...) }

func (p *authorization) namesCallers() bool {
	return slices.ContainsFunc(p.alternatives, alternative.namesCallers)
}

// byIdentity divides a policy that denies into the part that names no caller, and the rest.
func (p *authorization) byIdentity() []*authorization {
	if !p.denies || !p.namesCallers() {
		return []*authorization{p}
	}
	early, late := *p, *p
	early.alternatives = slices.DeleteFunc(slices.Clone(p.alternatives), alternative.namesCallers)
	late.alternatives = slices.DeleteFunc(slices.Clone(p.alternatives), func(t alternative) bool { return !t.namesCallers() })
	return []*authorization{&early, &late}
}

func (cl clause) includes(caller string) bool {
	covers := func(written string) bool { return access.Includes(written, caller) }
	return (cl.callers == nil || slices.ContainsFunc(cl.callers, covers)) && !slices.ContainsFunc(cl.exceptCallers, covers)
}

// noteIdentities records where a policy that allows makes the defaults of whole namespaces wait.
func (m *meshAccess) noteIdentities(p *authorization, services []*service) {
	if p.denies || !p.namesCallers() {
		return
	}
	m.allWait = m.allWait || p.everywhere
	m.waitingNamespaces[p.source.name.Namespace] = true
	for _, s := range services {
		m.waitingNamespaces[s.name.Namespace] = true
	}
}

func (m *meshAccess) namespaceWaits(namespace string) bool {
	return m.allWait || m.waitingNamespaces[namespace]
}

// generalWaits reports whether the object for a policy's whole namespace, or for the mesh, needs identities.
func (m *meshAccess) generalWaits(p *authorization) bool {
	if p.denies || p.dryRun {
		return p.namesCallers()
	}
	return m.namespaceWaits(p.source.name.Namespace) || p.everywhere && len(m.waitingNamespaces) > 0
}

// waits reports whether the rules that a policy has for one Service wait for identities.
func (m *meshAccess) waits(p *authorization, s *service) bool {
	together := []*authorization{p}
	if !p.denies && !p.dryRun {
		together = slices.DeleteFunc(slices.Clone(m.governing[s]), func(other *authorization) bool { return other.denies })
	}
	first := slices.IndexFunc(together, (*authorization).namesCallers)
	if first < 0 || p.dryRun {
		return first >= 0
	}
	for _, published := range m.publicationsOf(s) {
		if m.restrictsGateway(together, s, published) {
			m.warn(together[first].source.root, "it restricts what the Gateway %s may ask of %s, so it does not wait for identities, "+
				"and refuses the callers with Istio's sidecar; make that Service STRICT in Istio, and move it with its callers",
				published.gateway.name, s.name)
			return false
		}
	}
	return true
}

// restrictsGateway examines one policy that denies, or all that allow.
func (m *meshAccess) restrictsGateway(policies []*authorization, s *service, published publication) bool {
	denies := policies[0].denies
	isPublished := func(port corev1.ServicePort) bool { return port.Port == int32(published.port) }
	for _, p := range policies {
		for _, t := range p.alternatives {
			cl, matches := m.clauseOf(t, denies)
			switch {
			case !matches || !cl.includes(published.gateway.caller()):
			case denies:
				return true
			case !t.readsHTTP() && slices.ContainsFunc(m.selectedPorts(t, false, s), isPublished):
				return false
			}
		}
	}
	return !denies
}
