package machinecatalog

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/sidecar"
)

// Machine is the catalog as the sidecar of one program sees it.
type Machine struct {
	catalog            *Catalog
	declared           *sidecar.Machine
	namespace, account string

	mu sync.Mutex
	// routed is what led to its service when that last existed.
	routed []serverport.Route
}

var _ sidecar.Lookup = (*Machine)(nil)

// Machine returns the lookup of a sidecar. The namespace and the account must be those of its certificate. So whatever
// it declares, it gets only policies of its own namespace, as a pod does whatever its labels are.
func (c *Catalog) Machine(declared *sidecar.Machine, namespace, account string) *Machine {
	c.activate()
	return &Machine{catalog: c, declared: declared, namespace: namespace, account: account}
}

// Conditions implements [sidecar.Lookup].
func (m *Machine) Conditions() *catalog.Conditions {
	m.catalog.mu.RLock()
	defer m.catalog.mu.RUnlock()
	return m.catalog.conditions
}

// Destination implements [sidecar.Lookup]. A virtual address without a service is a [sidecar.FederatedService]
// without a name, so its connections are closed.
func (m *Machine) Destination(at netip.AddrPort, _ string) sidecar.Destination {
	c := m.catalog
	c.mu.RLock()
	defer c.mu.RUnlock()
	at = netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
	if !sidecar.VirtualNetwork().Contains(at.Addr()) {
		return c.endpoints.destination(at)
	}
	d := sidecar.Destination{Kind: sidecar.FederatedService, Port: at.Port()}
	// The program got an address that only one service had. If there are several now, it means the oldest.
	if found := c.names.at(at.Addr(), m.declared.Key); len(found) > 0 {
		d.Service = slices.MinFunc(found, func(a, b catalog.ServiceName) int {
			return cmp.Or(c.createdAt(a).Compare(c.createdAt(b)), a.Compare(b))
		})
	}
	return d
}

func (c *Catalog) createdAt(name catalog.ServiceName) time.Time {
	sets := c.endpoints.byService[name].sets
	if len(sets) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(sets, func(a, b *catalog.EndpointSet) int { return a.CreatedAt.Compare(b.CreatedAt) }).CreatedAt
}

// Pod implements [sidecar.Lookup]. It describes the machine's own program, whatever the name is.
func (m *Machine) Pod(_, _ string) *sidecar.Pod {
	m.catalog.mu.RLock()
	defer m.catalog.mu.RUnlock()
	pod := &sidecar.Pod{
		PodName: sidecar.PodName{Namespace: m.namespace, Name: sidecar.MachinePod(m.declared.Service)},
		Account: m.account,
	}
	routed := m.routedPorts()
	for _, p := range m.declared.Ports {
		uses := serverport.UsesOfMachine(m.service(), routed, p, len(m.declared.Ports) == 1)
		if i := slices.IndexFunc(pod.Ports, func(other sidecar.PodPort) bool { return other.Number == p.Number }); i >= 0 {
			pod.Ports[i].Uses = append(pod.Ports[i].Uses, uses...)
		} else {
			pod.Ports = append(pod.Ports, sidecar.PodPort{Number: p.Number, Uses: uses})
		}
	}
	slices.SortFunc(pod.Ports, func(a, b sidecar.PodPort) int { return cmp.Compare(a.Number, b.Number) })
	return pod
}

// routedPorts returns what leads to the machine's service. A service vanishes with its last endpoint, and its policies must
// keep governing the ports of that endpoint while it drains.
func (m *Machine) routedPorts() []serverport.Route {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := m.catalog.routes.To(m.service()); len(now) > 0 {
		m.routed = now
	}
	return m.routed
}

func (m *Machine) service() catalog.ServiceName {
	return catalog.ServiceName{Namespace: m.namespace, Name: m.declared.Service}
}

// Serves reports whether the machine's service has an endpoint at an address, with a sidecar of the machine's identity.
func (m *Machine) Serves(at netip.AddrPort) bool {
	m.catalog.mu.RLock()
	defer m.catalog.mu.RUnlock()
	isOwn := func(p sidecar.Peer) bool { return p.Service == m.service() && p.Account == m.account }
	return slices.ContainsFunc(m.catalog.endpoints.peers.At(at), isOwn)
}

// Egress implements [sidecar.Lookup].
func (m *Machine) Egress(namespace string) sidecar.Egress {
	m.catalog.mu.RLock()
	defer m.catalog.mu.RUnlock()
	return m.catalog.defaults.Apply(m.catalog.egress.byNamespace[namespace], m.catalog.conditions.Region, namespace)
}

// Ranges implements [sidecar.Lookup].
func (m *Machine) Ranges() []netip.Prefix {
	m.catalog.mu.RLock()
	defer m.catalog.mu.RUnlock()
	return m.catalog.endpoints.ranges
}
