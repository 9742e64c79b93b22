package localcatalog

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/lists"
)

// NoAccount is the name of no service account. It is the only server of a Service without endpoints, so that
// the first connections to a new endpoint fail instead of using plaintext.
const NoAccount = "-"

// answers has the destinations of a Service's addresses.
type answers map[question]sidecar.Destination

// question is a port of one of a Service's addresses. consumer is empty for the answer to all other namespaces.
type question struct {
	at       netip.AddrPort
	consumer string
}

func (c *Catalog) rebuildAnswers(s *service) {
	next := answers{}
	for i, address := range slices.Concat(s.Addresses, s.External) {
		filtered := i >= len(s.Addresses) && s.FiltersExternal && !slices.Contains(s.Addresses, address)
		for _, port := range s.Ports {
			at := netip.AddrPortFrom(address, port.Number)
			if s.Imports != "" {
				next[question{at: at}] = c.federatedDestination(s.imported(), port.Number, s.NodeChooses)
				continue
			}
			next[question{at: at}] = c.localDestination(s, port, address.Is6(), filtered)
			kept, leaves := c.keptDestination(s, port, address.Is6(), filtered)
			if leaves && !c.staysLocal(s, s.views[""], port.Number) {
				next[question{at: at}] = kept
			}
			for consumer, view := range s.views {
				own := func(r traffic.Rule) bool { return r.Origin.Namespace == consumer }
				followsKeptName := leaves && !c.staysLocal(s, view, port.Number)
				if !filtered && !followsKeptName && slices.ContainsFunc(view.Traffic.RulesFor(port.Number, c.config.Cluster), own) {
					next[question{at, consumer}] = sidecar.Destination{Kind: sidecar.LocalService, Service: s.Name, Port: port.Number, Consumer: consumer}
				}
			}
		}
	}
	if !reflect.DeepEqual(s.answers, next) {
		s.answers = next
		for _, address := range slices.Concat(s.Addresses, s.External) {
			c.changes.addresses.add(address)
		}
	}
}

// localDestination decides whether the sidecar or kube-proxy chooses the endpoint.
//
// kube-proxy always chooses behind an external address that is filtered by loadBalancerSourceRanges, so no route applies there.
// Otherwise a route gives the choice to the sidecar, and so does a TrafficPolicy while an endpoint is usable. Without either,
// kube-proxy keeps the Services that only the node can serve rightly, the second family of a dual-stack Service, and one whose
// slices list a pod of another namespace. A connection that kube-proxy forwards uses mTLS if all endpoints have a sidecar, or if
// the port is strict.
func (c *Catalog) localDestination(s *service, port Port, ipv6, filtered bool) sidecar.Destination {
	d := sidecar.Destination{Kind: sidecar.LocalService, Service: s.Name, Port: port.Number}
	config := s.views[""].Traffic
	endpoints := s.reach[familyPort{ipv6, port.Number}]
	switch {
	case filtered:
	case len(config.RulesFor(port.Number, c.config.Cluster)) > 0:
		return d
	case !endpoints.usable: // kube-proxy refuses the connection, where Envoy would answer with status 503
	case config.ServicePolicy().HasOwnSection(): // a default must not end session affinity, for example
		return d
	case !s.NodeChooses && !endpoints.foreign && ipv6 == s.prefersIPv6():
		return d
	}
	if s.NodeChooses && len(s.Selector) == 0 && len(s.Endpoints) == 0 {
		endpoints.plaintext = true // another proxy may know endpoints that no EndpointSlice lists
	}
	d.Kind, d.Servers = sidecar.Direct, c.serversOf(s.Name, port.Number, endpoints)
	return d
}

// federatedDestination answers for a clusterset IP, or for a kept name that leads to other clusters.
func (c *Catalog) federatedDestination(name catalog.ServiceName, port uint16, nodeChooses bool) sidecar.Destination {
	d := sidecar.Destination{Kind: sidecar.FederatedService, Service: name, Port: port}
	if !nodeChooses {
		return d
	}
	federated := c.config.Federation.Service(d.Service)
	if federated == nil || len(federated.Traffic.RulesFor(port, c.config.Cluster)) > 0 || federated.Traffic.ServicePolicy().HasOwnSection() {
		return d
	}
	endpoints := federatedReach(federated)
	if endpoints.plaintext && c.strict(d.Service, port) {
		return d // its other servers may speak mTLS by themselves
	}
	d.Kind, d.Servers = sidecar.Direct, c.serversOf(d.Service, port, endpoints)
	return d
}

// federatedReach describes the endpoints of all clusters.
func federatedReach(federated *catalog.Service) (endpoints reach) {
	for _, b := range federated.Backends {
		for i, e := range b.Set.Endpoints {
			if e.Sidecar != "" {
				endpoints.servers = append(endpoints.servers, federated.Name.Namespace+"/"+e.Sidecar)
			} else if !b.Closed(i) {
				endpoints.plaintext = true
			}
		}
	}
	endpoints.servers = sortedOnce(endpoints.servers)
	return endpoints
}

func (c *Catalog) strict(name catalog.ServiceName, port uint16) bool {
	return c.policies.conditions.MTLS[name.String()].Covers(catalog.Port{Protocol: catalog.TCP, Number: port})
}

// serversOf returns the identities to expect of whichever endpoint kube-proxy chooses, or nil for plaintext.
func (c *Catalog) serversOf(name catalog.ServiceName, port uint16, endpoints reach) []string {
	servers := endpoints.servers
	switch {
	case c.strict(name, port):
		servers = sortedOnce(slices.Concat(servers, c.remote.exportedAccounts(name)))
	case endpoints.plaintext:
		return nil
	}
	if len(servers) == 0 {
		return []string{name.Namespace + "/" + NoAccount}
	}
	return servers
}

// Destination implements [sidecar.Directory]. A cluster IP comes first, then a pod, then an external address of
// a Service, and then a pod of another cluster or a machine.
func (c *Catalog) Destination(at netip.AddrPort, namespace string) sidecar.Destination {
	c.mu.RLock()
	defer c.mu.RUnlock()
	address := at.Addr().Unmap()
	at = netip.AddrPortFrom(address, at.Port())
	services := slices.SortedFunc(maps.Keys(c.byAddress[address]), func(a, b *service) int { return a.Name.Compare(b.Name) })
	for _, s := range services {
		if !slices.Contains(s.Addresses, address) {
			continue
		}
		if d, ok := s.answers.find(at, namespace); ok {
			return d
		}
		name := catalog.ServiceName{Namespace: s.Name.Namespace, Name: cmp.Or(s.Imports, s.Name.Name)}
		return sidecar.Destination{Kind: sidecar.Direct, Service: name, Port: at.Port(), NoSuchPort: true}
	}
	if p := c.podAt(address); p != nil {
		d := sidecar.Destination{Kind: sidecar.Direct, Pod: p.PodName}
		if p.captures(at.Port()) {
			d.Servers = []string{p.identity()}
		}
		return d
	}
	for _, s := range services {
		if d, ok := s.answers.find(at, namespace); ok {
			return d
		}
	}
	return c.peers.Encrypt(at, c.remote.destination(at))
}

func (a answers) find(at netip.AddrPort, namespace string) (sidecar.Destination, bool) {
	if d, ok := a[question{at, namespace}]; ok {
		return d, true
	}
	d, ok := a[question{at: at}]
	return d, ok
}

// Nearby implements [sidecar.Directory].
func (c *Catalog) Nearby(namespace string, limit int) (nearby []netip.AddrPort) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	apiServer := c.services[APIServer()]
	services := slices.SortedFunc(maps.Keys(c.byNamespace[namespace]), func(a, b *service) int { return a.Name.Compare(b.Name) })
	if apiServer != nil {
		services = slices.Insert(slices.DeleteFunc(services, func(s *service) bool { return s == apiServer }), 0, apiServer)
	}
	for _, s := range services {
		for _, address := range s.Addresses {
			for _, port := range s.Ports {
				if len(nearby) >= limit {
					return nearby
				}
				nearby = append(nearby, netip.AddrPortFrom(address, port.Number))
			}
		}
	}
	return nearby
}

// APIServer returns the name of the API server's Service.
func APIServer() catalog.ServiceName {
	return catalog.ServiceName{Namespace: "default", Name: "kubernetes"}
}

// IPv4Of implements [sidecar.Directory]. A cluster IP comes first, as in [Catalog.Destination].
func (c *Catalog) IPv4Of(address netip.Addr) netip.Addr {
	if !address.Is6() {
		return netip.Addr{}
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	var addresses []netip.Addr
	if p := c.podAt(address); p != nil {
		addresses = p.Addresses
	}
	for s := range c.byAddress[address] {
		if slices.Contains(s.Addresses, address) {
			addresses = s.Addresses
		}
	}
	return lists.First(addresses, netip.Addr.Is4)
}
