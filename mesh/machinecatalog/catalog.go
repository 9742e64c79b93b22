package machinecatalog

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kinds/egress"
)

// Catalog indexes the federation for machines. It is safe for concurrent use. It stays empty until the first machine
// needs it or registers with a sidecar, so a federation without machines does not pay for it.
type Catalog struct {
	federation *catalog.Catalog
	activate   func()

	mu         sync.RWMutex
	active     bool
	conditions *catalog.Conditions
	names      names
	endpoints  *endpoints
	routes     serverport.Routes[catalog.ServiceName]
	egress     egressRules
	defaults   egress.Defaults
}

// New returns the index of a catalog. The caller passes that catalog's changes to [Catalog.Apply].
func New(federation *catalog.Catalog) *Catalog {
	c := &Catalog{
		federation: federation,
		conditions: &catalog.Conditions{},
		names:      newNames(),
		endpoints:  newEndpoints(),
	}
	c.activate = sync.OnceFunc(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.active {
			c.active = true
			c.apply(catalog.Changes{All: true})
		}
	})
	return c
}

// ForOneCall returns an index that answers only for one destination, and follows no changes. It reads just the services that list
// the address, and the routes that lead to those. For a call to a name, the address is invalid, and no service is read.
func ForOneCall(federation *catalog.Catalog, to netip.Addr) *Catalog {
	changes := catalog.Changes{Conditions: true}
	if to.IsValid() {
		changes.Services = servicesAt(federation.Services(), to)
	}
	c := New(federation)
	c.active = true
	c.conditions = federation.Conditions() // so that apply finds no change of the networks, and does not read every service
	c.defaults = egress.NewDefaults(c.conditions.Defaults)
	c.apply(changes)
	return c
}

func servicesAt(all []*catalog.Service, address netip.Addr) (names []catalog.ServiceName) {
	listsAddress := map[catalog.ServiceName]bool{}
	for _, s := range all {
		for i := range s.Backends {
			for e := range s.Backends[i].WithWithheld() {
				if e.Address == address {
					listsAddress[s.Name] = true
				}
			}
		}
	}
	for _, s := range all {
		isNeeded := listsAddress[s.Name]
		for _, version := range s.Versions {
			isNeeded = isNeeded || version != nil && listsAddress[version.Name]
		}
		if isNeeded {
			names = append(names, s.Name)
		}
	}
	return names
}

// Apply reads what has changed in the federation, and returns which results of the machines' lookups may differ.
func (c *Catalog) Apply(changed catalog.Changes) sidecar.Changes {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.active {
		return c.apply(changed)
	}
	// A sidecar may move to this replica while another one drains, so the index must have seen that endpoint leave.
	if c.hasMachineSidecar(changed) {
		c.active = true
		return c.apply(catalog.Changes{All: true})
	}
	return sidecar.Changes{}
}

func (c *Catalog) hasMachineSidecar(changed catalog.Changes) bool {
	onMachine := func(e catalog.Endpoint) bool { return e.Sidecar != "" && sidecar.OnMachine(&e) }
	inBackend := func(b catalog.Backend) bool { return slices.ContainsFunc(b.Set.Endpoints, onMachine) }
	inService := func(s *catalog.Service) bool { return s != nil && slices.ContainsFunc(s.Backends, inBackend) }
	if changed.All {
		return slices.ContainsFunc(c.federation.Services(), inService)
	}
	return slices.ContainsFunc(changed.Services, func(name catalog.ServiceName) bool { return inService(c.federation.Service(name)) })
}

// Expire forgets the sidecars that have left long ago, and returns what [Catalog.Apply] does. It may be called often.
func (c *Catalog) Expire(now time.Time) (out sidecar.Changes) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.active {
		c.endpoints.peers.Expire(now)
		c.endpoints.take(&out)
	}
	return out
}

func (c *Catalog) apply(changed catalog.Changes) (out sidecar.Changes) {
	allListeners := false
	if changed.All || changed.Conditions {
		before := c.conditions
		now := c.federation.Conditions()
		c.conditions = now
		allListeners = before.Access != now.Access || before.Defaults != now.Defaults || !reflect.DeepEqual(before.MTLS, now.MTLS)
		if before.Defaults != now.Defaults {
			c.defaults = egress.NewDefaults(now.Defaults)
		}
		changed.All = changed.All || !maps.Equal(before.NetworksOfRegions(), now.NetworksOfRegions())
		out.Egress = c.egress.read(c.federation.Objects(catalog.ObjectKind(egress.Kind.StoredAs())))
	}
	if changed.All {
		changed.Services = slices.Collect(maps.Keys(c.names.position))
		for _, s := range c.federation.Services() {
			changed.Services = append(changed.Services, s.Name)
		}
	}
	added := false
	for _, name := range changed.Services {
		s := c.federation.Service(name)
		// The conditions are read after the service, so that they know the networks of its regions.
		topology := c.federation.Conditions().Topology
		added = c.names.set(name, s != nil) || added
		c.endpoints.set(name, s, topology, changed.All)
		for _, backend := range c.routes.Set(name, serverport.RoutesToMachines(s)) {
			out.Pods = append(out.Pods, sidecar.PodName{Namespace: backend.Namespace, Name: sidecar.MachinePod(backend.Name)})
		}
	}
	if added {
		out.Addresses = append(out.Addresses, sidecar.VirtualNetwork().Addr())
	}
	c.endpoints.take(&out)
	if allListeners {
		out.Pods = append(out.Pods, sidecar.EveryMachine())
	}
	return out
}

// Resolve returns the virtual address of a service for the sidecar with a key. It is invalid if the service has none.
func (c *Catalog) Resolve(name catalog.ServiceName, key uint64) (address netip.Addr, exists bool) {
	c.activate()
	s := c.federation.Service(name)
	if s == nil || !HasVirtualAddress(s) {
		return address, s != nil
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.names.address(name, key), true
}

// HasVirtualAddress is false if clients choose the endpoint themselves, or send packets that are not captured.
func HasVirtualAddress(s *catalog.Service) bool {
	return !s.Headless && !slices.ContainsFunc(s.Ports, func(p catalog.Port) bool { return p.Protocol != catalog.TCP })
}
