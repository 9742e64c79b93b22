package locality

import (
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
)

// Remote says how a client reaches an endpoint in another network: through a lane, which is a port on the gateways of the client's
// network that forwards to the endpoint. A lane serves one slot, which is a numbered subset of a set's endpoints.
type Remote struct {
	Network string `json:"network"`
	// Address and Port are those of the endpoint inside its own network. They are only for display:
	// in the client's network they lead nowhere, or to an unrelated machine.
	Address netip.Addr `json:"address"`
	Port    uint16     `json:"port,omitempty"`
	// ServicePort is the port of the endpoint's own service that [Input.Port] leads to. The two differ
	// if a route sends the port to another port of a version. It is 0 whenever Port is.
	ServicePort uint16 `json:"servicePort,omitempty"`
	// State is that of the path to the endpoint's region. It is up unless the region is a last resort.
	State catalog.PathState `json:"state"`

	slot uint8
	via  *remotePath
}

// remotePath is the path and the lanes to an endpoint set in another network. The set's endpoints share it.
type remotePath struct {
	network string
	path    catalog.Path
	backend *catalog.Backend
}

// Backend returns the endpoint's set, with its health and its lanes. The caller must not change it.
func (r *Remote) Backend() *catalog.Backend {
	return r.via.backend
}

// Entrances returns the addresses of the lane to a TCP port of the endpoint's own service, on at most
// n gateways. Endpoints that share a slot have the same entrances. The result is empty if the port has
// no open lane, or if the client is in another network than this replica.
func (r *Remote) Entrances(servicePort uint16, n int) []netip.AddrPort {
	if r.via == nil {
		return nil
	}
	return r.via.path.Entrances(r.via.backend.Lanes.Number(servicePort, r.slot), n)
}

// AppendTargets appends the addresses that a client of [Input.Port] connects to in order to reach the
// endpoint: its own address, or its lane on at most n gateways. It appends nothing if the endpoint
// does not have the port.
func (e *Endpoint) AppendTargets(to []netip.AddrPort, n int) []netip.AddrPort {
	switch {
	case e.Remote != nil:
		return append(to, e.Remote.Entrances(e.Remote.ServicePort, n)...)
	case e.Port == 0:
		return to
	}
	return append(to, netip.AddrPortFrom(e.Address, e.Port))
}

// AddressInOwnNetwork returns the address and port on which the endpoint listens. Use it to show or to
// identify the endpoint, together with its cluster. Clients get [Endpoint.AppendTargets] instead.
func (e *Endpoint) AddressInOwnNetwork() netip.AddrPort {
	if e.Remote != nil {
		return netip.AddrPortFrom(e.Remote.Address, e.Remote.Port)
	}
	return netip.AddrPortFrom(e.Address, e.Port)
}

// Remote returns [Endpoint.Remote] of one of the locality's endpoints, which all have the same network
// and path. It is nil if the client reaches the locality directly.
func (l *Locality) Remote() *Remote {
	if len(l.Endpoints) == 0 {
		return nil
	}
	return l.Endpoints[0].Remote
}

// CanTunnel reports whether gateways can carry the traffic of a service. They cannot if it is headless or has no TCP port.
func CanTunnel(s *catalog.Service) bool {
	return !s.Headless && slices.ContainsFunc(s.Ports, func(p catalog.Port) bool { return p.Protocol == catalog.TCP })
}

// InOwnNetwork returns the clusters that are in this replica's network. The caller must not change the result.
func InOwnNetwork(backends []catalog.Backend, t *catalog.Topology) []catalog.Backend {
	remote := func(b catalog.Backend) bool { return t.Remote(b.Region) }
	if t == nil || !slices.ContainsFunc(backends, remote) {
		return backends
	}
	return slices.DeleteFunc(slices.Clone(backends), remote)
}

// networkView is what a client can reach. The zero value reaches every region directly.
type networkView struct {
	topology *catalog.Topology
	network  string // the client's network
	// directOnly is true if the client cannot use gateways.
	directOnly bool
	// assumePaths is true if the client is in another network than this replica, which knows neither
	// the client's paths nor its lanes.
	assumePaths bool
}

func newNetworkView(in *Input, clientRegion string) networkView {
	if publiczone.IsPublic(in.Service) { // a host name in the public DNS zone has addresses that every network reaches directly
		return networkView{}
	}
	t := in.Conditions.Topology
	v := networkView{topology: t, network: t.Network(), directOnly: in.DirectOnly || !CanTunnel(in.Service)}
	if in.Pin == "" && t.Remote(clientRegion) { // with a pin, clientRegion is the pinned region, not where the client is
		v.network, v.assumePaths = t.NetworkOf(clientRegion), true
	}
	return v
}

// remote reports whether a region is outside the client's network. A service can be a moment older or
// newer than the conditions, so a region that they do not know counts as remote.
func (v *networkView) remote(region string) bool {
	t := v.topology
	if t == nil {
		return false
	}
	unknown := t.Networks[region] == "" && region != t.Region
	return unknown || t.NetworkOf(region) != v.network
}

func (v *networkView) path(region string) catalog.Path {
	if v.assumePaths {
		return catalog.Path{State: catalog.PathUp}
	}
	return v.topology.Paths[region]
}

// needsLanes reports whether the endpoints of a region can serve only through an open lane.
func (v *networkView) needsLanes(region string) bool {
	return v.remote(region) && !v.directOnly && !v.assumePaths
}

// hasLane reports whether a lane to an endpoint is open: that of the client's port if the set has the
// port, and otherwise that of any port.
func (p *plan) hasLane(b *catalog.Backend, ep *catalog.Endpoint) bool {
	anyOpen := false
	for _, port := range b.Set.Ports {
		if port.Protocol != catalog.TCP {
			continue
		}
		open := b.Lanes.Number(port.Number, ep.Slot) != 0
		if port.Number == p.in.Port {
			return open
		}
		anyOpen = anyOpen || open
	}
	return anyOpen
}

// lanelessEndpoint is an endpoint in another network to which no lane is open.
type lanelessEndpoint struct {
	region, cluster string
	*catalog.Endpoint
}

// excludeUnreachable excludes the regions in other networks that the client cannot even try. These exclusions are never ignored.
func (p *plan) excludeUnreachable() {
	if p.view.topology == nil {
		return
	}
	// Safety rules must give all clients the same result, so evaluate them before the other networks are excluded.
	if p.view.directOnly && p.policy.Safety != nil && p.anyIncludedRegion(func(r *region) bool { return r.remote }) {
		p.flat = p.chooseOnFlatNetwork()
	}
	for i := range p.regions {
		switch r := &p.regions[i]; {
		case r.excluded || !r.remote:
		case p.view.directOnly:
			p.omit(r, OtherNetwork)
		case p.view.assumePaths: // the paths from the client's network are unknown here, so the region stays included
		case r.laneless == r.total, len(p.view.path(r.name).Gateways) == 0: // no lane is open, or no gateway leads there
			p.omit(r, NoPath)
		}
	}
}

// chooseOnFlatNetwork returns a copy of the plan whose exclusions are applied as if all regions were in one network.
func (p *plan) chooseOnFlatNetwork() *plan {
	flat := *p
	flat.regions, flat.zones = slices.Clone(p.regions), slices.Clone(p.zones)
	flat.view, flat.omitted, flat.ignored = networkView{}, nil, nil
	for i := range flat.regions {
		flat.regions[i].remote = false
	}
	flat.choose()
	return &flat
}

func (p *plan) pathDown(r *region) bool {
	return r.remote && p.view.path(r.name).State != catalog.PathUp
}

// makeRemote moves the address of an endpoint in another network into [Endpoint.Remote].
func (e *Endpoint) makeRemote(w *remotePath, servicePort uint16) {
	var parts struct { // one allocation for both
		endpoint catalog.Endpoint
		remote   Remote
	}
	parts.remote = Remote{Network: w.network, Address: e.Address, Port: e.Port, ServicePort: servicePort,
		State: w.path.State, slot: e.Slot, via: w}
	parts.endpoint = *e.Endpoint // a copy, because the catalog's endpoint is shared
	parts.endpoint.Address = netip.Addr{}
	e.Endpoint, e.Remote = &parts.endpoint, &parts.remote
	e.Port = 0
}

// remotePathTo returns the path to a set, or nil if the client reaches it directly.
func (p *plan) remotePathTo(b *catalog.Backend) *remotePath {
	if !p.view.remote(b.Region) {
		return nil
	}
	return &remotePath{network: p.view.topology.NetworkOf(b.Region), path: p.view.path(b.Region), backend: b}
}
