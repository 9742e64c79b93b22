package ir

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/tunnel"
)

// GatewayView is the catalog as gateways need it. It stays empty while the federation has one
// network. One goroutine updates it, and all streams read it.
type GatewayView struct {
	catalog *catalog.Catalog
	// byService lists the authorities that each service contributes to exports.
	byService map[catalog.ServiceName][]string
	networks  map[string]string // by region, as of the last full scan

	mu      sync.RWMutex
	exports map[string]Export // by [tunnel.Authority]
	peers   GatewayPeers
	lanes   GatewayLanes
}

// Export is a TCP port of a set in this network that other networks may reach.
type Export struct {
	Backend catalog.Backend
	Port    catalog.Port
	// Users counts the services that lead to it. The backend of a route can have several.
	Users int
	// HasSidecars is true if one of its endpoints has a sidecar.
	HasSidecars bool
}

// GatewayPeers describes the gateways of the other networks. Values are immutable.
type GatewayPeers struct {
	// Remote has an entry for each region of another network.
	Remote map[string]RemotePool
	// Local lists the regions of this network, in order.
	Local []string
}

// RemotePool is what a gateway needs to open tunnels to a region.
type RemotePool struct {
	Addresses, Identities []string
	Generation            uint64
}

// GatewayLanes holds what the lanes of this region's gateways depend on. Values are immutable.
type GatewayLanes struct {
	table   *catalog.LaneTable // may be nil
	regions map[string]string  // by cluster
	// gateways has the addresses of this network's gateways. The value is true for those of this region.
	gateways map[netip.Addr]bool
}

func newGatewayView(c *catalog.Catalog) *GatewayView {
	return &GatewayView{catalog: c, byService: map[catalog.ServiceName][]string{}, exports: map[string]Export{}}
}

// take applies a change of the catalog, and adds the topics that it affects to changed.
func (v *GatewayView) take(ch catalog.Changes, changed map[Topic]bool) {
	cond := v.catalog.Conditions()
	if cond.Topology == nil && v.networks == nil {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if ch.All || ch.Conditions {
		v.updatePeers(cond, changed)
	}
	var networks map[string]string
	if cond.Topology != nil {
		networks = cond.Topology.Networks
	}
	names := ch.Services
	if ch.All || !maps.Equal(networks, v.networks) {
		v.networks, names = networks, slices.Collect(maps.Keys(v.byService))
		for _, s := range v.catalog.Services() {
			if v.byService[s.Name] == nil {
				names = append(names, s.Name)
			}
		}
	}
	for _, name := range names {
		v.updateExports(name, exportsOfService(v.catalog.Service(name), cond.Topology), changed)
	}
}

func (v *GatewayView) updatePeers(cond *catalog.Conditions, changed map[Topic]bool) {
	if peers := peersOf(cond.Topology); !reflect.DeepEqual(peers, v.peers) {
		v.peers, changed[Topic{Aspect: AnyGatewayPeer}] = peers, true
	}
	lanes := GatewayLanes{table: v.catalog.LaneTable(), regions: cond.ClusterRegion, gateways: map[netip.Addr]bool{}}
	for _, region := range v.peers.Local {
		if pool := cond.Topology.Pools[region]; pool != nil {
			for _, g := range pool.Gateways {
				lanes.gateways[g.Address] = region == cond.Region
			}
		}
	}
	if lanes.table != v.lanes.table || !maps.Equal(lanes.regions, v.lanes.regions) || !maps.Equal(lanes.gateways, v.lanes.gateways) {
		v.lanes, changed[Topic{Aspect: AnyLane}] = lanes, true
	}
}

func peersOf(t *catalog.Topology) (peers GatewayPeers) {
	if t == nil {
		return peers
	}
	peers.Remote = map[string]RemotePool{}
	for _, region := range slices.Sorted(maps.Keys(t.Networks)) {
		if !t.Remote(region) {
			peers.Local = append(peers.Local, region)
			continue
		}
		var remote RemotePool
		if pool := t.PoolOf(region); pool != nil {
			// One invalid address from another region would make Envoy reject the cluster.
			remote.Addresses = slices.DeleteFunc(pool.Advertised(), func(address string) bool { return !IsHostPort(address) })
			for _, g := range pool.Gateways {
				if isGatewayIdentity(g.Identity) {
					remote.Identities = append(remote.Identities, g.Identity)
				}
			}
			slices.Sort(remote.Identities)
			remote.Identities, remote.Generation = slices.Compact(remote.Identities), pool.Generation.Gateways
		}
		peers.Remote[region] = remote
	}
	return peers
}

// exportsOfService returns the ports in this network that the clients of a service can be sent to.
// The catalog has already left out the sets that are unexported or that an export rule refuses.
func exportsOfService(s *catalog.Service, t *catalog.Topology) map[string]Export {
	if s == nil || !t.Separate() {
		return nil
	}
	exports := map[string]Export{}
	for _, version := range withVersions(s) {
		for _, b := range version.Backends {
			if b.Set.Headless || t.Networks[b.Region] != t.Network() {
				continue
			}
			hasSidecars := slices.ContainsFunc(b.Set.Endpoints, func(e catalog.Endpoint) bool { return e.Sidecar != "" })
			for _, p := range b.Set.Ports {
				if p.Protocol == catalog.TCP {
					exports[tunnel.Authority(b.Set.SetKey, p.Number)] = Export{Backend: b, Port: p, HasSidecars: hasSidecars}
				}
			}
		}
	}
	return exports
}

// updateExports replaces the exports that one service contributes.
func (v *GatewayView) updateExports(name catalog.ServiceName, next map[string]Export, changed map[Topic]bool) {
	for authority, e := range next {
		e.Users = v.exports[authority].Users + 1
		if e.Users == 1 || e.HasSidecars != v.exports[authority].HasSidecars {
			changed[Topic{Aspect: AnyExport}] = true
		}
		v.exports[authority], changed[ExportTopic(authority)] = e, true
	}
	for _, authority := range v.byService[name] {
		e := v.exports[authority]
		if e.Users--; e.Users > 0 {
			v.exports[authority] = e
			continue
		}
		delete(v.exports, authority)
		changed[Topic{Aspect: AnyExport}], changed[ExportTopic(authority)] = true, true
	}
	v.byService[name] = slices.Collect(maps.Keys(next))
	if len(next) == 0 {
		delete(v.byService, name)
	}
}

// ExportTopic is the topic of the endpoints of one export.
func ExportTopic(authority string) Topic {
	return Topic{Aspect: exportOf, Service: catalog.ServiceName{Name: authority}}
}

// Export returns one export. Its users are 0 if there is none.
func (v *GatewayView) Export(authority string) Export {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.exports[authority]
}

func (v *GatewayView) Authorities() []string {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return slices.Collect(maps.Keys(v.exports))
}

// AuthoritiesWithSidecars returns, in order, those of the exports that have an endpoint with a sidecar.
func (v *GatewayView) AuthoritiesWithSidecars() (authorities []string) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for authority, e := range v.exports {
		if e.HasSidecars {
			authorities = append(authorities, authority)
		}
	}
	slices.Sort(authorities)
	return authorities
}

func (v *GatewayView) Current() (GatewayPeers, GatewayLanes) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.peers, v.lanes
}

// Listening returns the lanes that gateways listen on.
func (l GatewayLanes) Listening() (out []LaneSpec) {
	if l.table == nil {
		return nil
	}
	for _, lane := range l.table.Lanes {
		if lane.State != catalog.LaneReleased {
			out = append(out, LaneSpec{lane.Number, lane.LaneTarget, l.regions[lane.Cluster]})
		}
	}
	return out
}

// Forbids reports whether the gateway at an address must not connect to an endpoint. An export can name any address,
// but a tunnel must lead neither to the gateway's own loopback interface nor into a gateway.
func (l GatewayLanes) Forbids(gateway netip.Addr, adminPort uint16, at netip.AddrPort) bool {
	ip, port := at.Addr(), at.Port()
	ownRegion, isGateway := l.gateways[ip]
	if ip == gateway {
		ownRegion, isGateway = true, true
	}
	switch {
	case !IsHostAddress(ip) || ip.IsLoopback() && (!gateway.IsLoopback() || port == adminPort):
		return true
	case !isGateway:
		return false
	case port >= catalog.GatewayTunnelPort && port <= catalog.GatewayStatusPort:
		return true
	case !ownRegion: // its lanes are not known here
		return port >= catalog.FirstLanePort && port <= catalog.LastLanePort
	}
	// A service may share the machine of a gateway, and listen on a port that no lane has.
	return l.table != nil && slices.ContainsFunc(l.table.Lanes, func(lane catalog.Lane) bool { return lane.Number == port&^1 })
}

// LaneSpec is everything that the listener of a lane depends on, besides the gateway's address.
type LaneSpec struct {
	Number uint16
	catalog.LaneTarget
	Region string // empty while the target's cluster is unknown; Envoy then closes new connections
}
