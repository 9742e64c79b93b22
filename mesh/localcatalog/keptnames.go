package localcatalog

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
)

// While a kept name leads to other clusters, a sidecar treats its cluster IP like the clusterset IP. Only the federation's
// catalog knows which remote endpoints have a sidecar, and how to reach those in other networks.

// followKeptName reads the form in which this cluster keeps the name of a federated service, which may be nil.
func (c *Catalog) followKeptName(name catalog.ServiceName, s *catalog.Service) {
	if c.remote.kept[name] != "" {
		c.stale.traffic.add(name)
		delete(c.remote.kept, name)
	}
	if s == nil {
		return
	}
	for _, b := range s.Backends {
		if form := b.Set.KeptName(); form != "" && b.Set.Cluster == c.config.Cluster {
			c.remote.kept[name] = form
			c.stale.traffic.add(name)
		}
	}
}

// keptDestination answers for a port of a Service whose kept name now follows the federation. It returns false for any other.
func (c *Catalog) keptDestination(s *service, port Port, ipv6, filtered bool) (sidecar.Destination, bool) {
	form := c.remote.kept[s.Name]
	ownPodsSuffice := !s.Overflows && s.reach[familyPort{ipv6, port.Number}].usable
	if form == "" || form != catalog.KeptFull && ownPodsSuffice {
		return sidecar.Destination{}, false
	}
	federated := c.config.Federation.Service(s.Name)
	if federated == nil {
		return sidecar.Destination{}, false
	}
	hasPort := slices.ContainsFunc(federated.Ports, func(p catalog.Port) bool { return p.Protocol == catalog.TCP && p.Number == port.Number })
	if filtered || !hasPort || federated.Headless { // only kube-proxy can filter, and it also serves an export that lost a conflict
		servers := c.serversOf(s.Name, port.Number, federatedReach(federated))
		return sidecar.Destination{Kind: sidecar.Direct, Service: s.Name, Port: port.Number, Servers: servers}, true
	}
	return c.federatedDestination(s.Name, port.Number, s.Affinity), true
}

// staysLocal reports whether a view has a route that the federated service lacks. Such a route stays in effect although the
// name is kept, unless it leads to the Service's own pods and none of them serves.
func (c *Catalog) staysLocal(s *service, view *catalog.Service, port uint16) bool {
	rules := view.Traffic.RulesFor(port, c.config.Cluster)
	var shared []traffic.Rule
	if federated := c.config.Federation.Service(s.Name); federated != nil {
		shared = federated.Traffic.RulesFor(port, c.config.Cluster)
	}
	isOnlyLocal := func(rule traffic.Rule) bool {
		return !slices.ContainsFunc(shared, func(r traffic.Rule) bool { return r.Origin == rule.Origin })
	}
	needsOwnPods := func(rule traffic.Rule) bool {
		return slices.ContainsFunc(rule.Backends, func(b traffic.Backend) bool {
			return b.Weight > 0 && !b.Import && catalog.ServiceName(b.Service) == s.Name
		})
	}
	ownPodsServe := s.reach[familyPort{s.prefersIPv6(), port}].usable
	return slices.ContainsFunc(rules, isOnlyLocal) && (ownPodsServe || !slices.ContainsFunc(rules, needsOwnPods))
}
