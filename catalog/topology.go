package catalog

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
)

// DefaultNetwork is the network of every region that names none.
const DefaultNetwork = "default"

// NetworkName returns the name of the replica's network.
func (r *Replica) NetworkName() string { return cmp.Or(r.Network, DefaultNetwork) }

// Topology describes the networks of a federation, their gateways, and the paths from this
// replica's network to the others. Values are immutable. The methods accept a nil Topology, which
// stands for a federation that has only the default network and no gateways.
type Topology struct {
	// Region is this replica's region.
	Region string
	// Networks holds the network of every known region.
	Networks map[string]string
	// Pools holds the gateways of every region that has some.
	Pools map[string]*GatewayPool
	// Health holds the results of this replica's probes of the gateways that its region uses, by name.
	Health map[string]GatewayHealth
	// Paths has an entry for every region of another network.
	Paths map[string]Path
}

// Network returns the name of this replica's network.
func (t *Topology) Network() string {
	if t == nil {
		return DefaultNetwork
	}
	return cmp.Or(t.Networks[t.Region], DefaultNetwork)
}

// NetworkOf returns the network of a region. An unknown region counts as part of this replica's network.
func (t *Topology) NetworkOf(region string) string {
	if t == nil || t.Networks[region] == "" {
		return t.Network()
	}
	return t.Networks[region]
}

// Remote reports whether a region lies in another network than this replica. The addresses of its
// endpoints then mean nothing here, and may belong to unrelated local machines.
func (t *Topology) Remote(region string) bool { return t != nil && t.NetworkOf(region) != t.Network() }

// Separate reports whether the federation has more than one network.
func (t *Topology) Separate() bool { return t != nil && len(t.Paths) > 0 }

// PoolOf returns the gateways that carry a region's traffic, in both directions. They are its own, or
// else those of the first region of its network that has some. It is nil if the network has none.
func (t *Topology) PoolOf(region string) (pool *GatewayPool) {
	if t == nil {
		return nil
	}
	if own := t.Pools[region]; own != nil {
		return own
	}
	for other, p := range t.Pools {
		if t.NetworkOf(other) == t.NetworkOf(region) && (pool == nil || other < pool.Region) {
			pool = p
		}
	}
	return pool
}

// PathState says whether this replica's network can reach the workloads of a region in another network.
type PathState string

// The states of a path.
const (
	// PathUp means that a ready local gateway has a tunnel to the region's gateways.
	PathUp PathState = "up"
	// PathDown means that local gateways are ready, but none of them reaches the region's gateways.
	PathDown PathState = "down"
	// PathNoLocalGateway means that this replica's network has no gateway that is ready.
	PathNoLocalGateway PathState = "no-local-gateway"
	// PathNoRemoteGateway means that the region's network has no gateway with an advertised address.
	PathNoRemoteGateway PathState = "no-remote-gateway"
)

// Path is the way from this replica's network to a region in another network.
type Path struct {
	State PathState
	// Gateways are the addresses of the local gateways that reach the region, in order. If the path is
	// not up, they are the last resort for services that have no other endpoints, and may be none.
	Gateways []netip.Addr
	// Generation selects one of a lane's two ports. A change makes clients reconnect; see [TunnelGeneration.Clients].
	Generation uint64
}

// Entrances returns up to n gateway addresses that clients dial for the [Lane] with that number, or none if lane is 0 (no lane).
// It uses rendezvous hashing, so losing a gateway changes the result only for the lanes that used it.
func (p Path) Entrances(lane uint16, n int) []netip.AddrPort {
	if lane == 0 {
		return nil
	}
	gateways := slices.SortedFunc(slices.Values(p.Gateways), func(a, b netip.Addr) int {
		return cmp.Compare(rendezvous(a, lane), rendezvous(b, lane))
	})
	entrances := make([]netip.AddrPort, min(n, len(gateways)))
	for i := range entrances {
		entrances[i] = netip.AddrPortFrom(gateways[i], lane+uint16(p.Generation%2))
	}
	return entrances
}

// rendezvous ranks a gateway for a lane. All replicas must get the same result, so it has no seed.
func rendezvous(gateway netip.Addr, lane uint16) uint64 {
	h := uint64(lane)
	for _, b := range gateway.As16() {
		h = (h ^ uint64(b)) * 0x9e3779b97f4a7c15
		h ^= h >> 29
	}
	return h
}

// WithPaths returns a copy of the topology whose paths follow from its networks, pools and health.
func (t Topology) WithPaths() *Topology {
	t.Paths = map[string]Path{}
	for region := range t.Networks {
		if t.Remote(region) {
			t.Paths[region] = t.pathTo(region)
		}
	}
	return &t
}

func (t *Topology) pathTo(region string) Path {
	local, remote := t.PoolOf(t.Region), t.PoolOf(region)
	if local == nil {
		return Path{State: PathNoLocalGateway}
	}
	if len(remote.Advertised()) == 0 {
		return Path{State: PathNoRemoteGateway}
	}
	var all, ready, connected []netip.Addr
	for _, g := range local.Gateways {
		health := t.Health[g.Name]
		all = append(all, g.Address)
		if health.State != GatewayReady {
			continue
		}
		ready = append(ready, g.Address)
		if health.Reaches[region] {
			connected = append(connected, g.Address)
		}
	}
	p := Path{State: PathUp, Gateways: connected, Generation: remote.Generation.Clients}
	if len(ready) == 0 {
		p.State, p.Gateways = PathNoLocalGateway, all
	} else if len(connected) == 0 {
		p.State, p.Gateways = PathDown, ready
	}
	slices.SortFunc(p.Gateways, netip.Addr.Compare)
	p.Gateways = slices.Compact(p.Gateways) // a new pod can get the address of one that is still registered
	return p
}

type gatewayIndex struct {
	health   map[string]GatewayHealth // see [Catalog.SetGatewayHealth]
	topology *Topology
}

// SetGatewayHealth records the results of this replica's probes of the gateways that its region
// uses, by name. The caller must not change the values afterwards.
func (c *Catalog) SetGatewayHealth(health map[string]GatewayHealth) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if maps.EqualFunc(c.gateways.health, health, GatewayHealth.equal) {
		return
	}
	c.gateways.health = maps.Clone(health)
	d := newDirty()
	d.conditions = true
	c.settle(d)
}

// buildTopology returns the current topology, or nil if there is only the default network and no gateway.
func (c *Catalog) buildTopology() *Topology {
	gateways := c.objects.ofKind(KindGateway)
	hasNamedNetwork := false
	for region, st := range c.records.regions {
		hasNamedNetwork = hasNamedNetwork || c.records.networkOf(region, st) != DefaultNetwork && !c.records.removed(region, st)
	}
	if !hasNamedNetwork && !slices.ContainsFunc(gateways, func(o *Object) bool { return !o.Deleted }) {
		return nil
	}
	t := Topology{Region: c.region, Networks: map[string]string{}, Health: c.gateways.health}
	for region, st := range c.records.regions {
		if !c.records.removed(region, st) {
			t.Networks[region] = c.records.networkOf(region, st)
		}
	}
	t.Pools = c.gatewayPools(gateways, t.Networks)
	return t.WithPaths()
}

// networkOf returns the network that a region's replicas name. They all name the same, and a region
// publishes its first replica before any service.
func (rs *regionRecords) networkOf(region string, st *regionState) string {
	for _, r := range st.byKind[RecordReplica] {
		return r.Replica.NetworkName()
	}
	if entry := rs.registered(region); entry != nil && entry.Seed != nil {
		return entry.Seed.NetworkName()
	}
	return DefaultNetwork
}

// NetworksOfRegions returns the network of every known region, or nil if there is no topology.
func (c *Conditions) NetworksOfRegions() map[string]string {
	if c.Topology == nil {
		return nil
	}
	return c.Topology.Networks
}
