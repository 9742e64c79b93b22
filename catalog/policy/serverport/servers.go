package serverport

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
)

// Servers are the xDS servers that the policies of one service govern. Such a server reports only its identity and its
// listen address, so they are recognized by those.
type Servers struct {
	mtls      *catalog.MTLS
	access    []*access.Object
	telemetry *traffic.TelemetrySettings
	// own are the service's own servers that require mTLS, including those that the policy has recorded.
	own    catalog.Servers
	groups []group
}

// group is the pool at the end of a link.
type group struct {
	version catalog.ServiceName
	cluster string
	port    access.Port
	mtls    bool
	// addresses also match a server that runs with the wrong identity, so that it is not told to serve in plaintext.
	// A cluster in another network has none: a local server at the same address is unrelated.
	addresses map[netip.AddrPort]bool
	// owner limits that to the identities of one namespace.
	owner owner
	// identities and listenPorts match a server that is not an endpoint yet. That is done only with
	// mTLS, whose owner has been warned about services that share both.
	identities  []string
	listenPorts []uint16
	// until is set if the version has left the routes; see [Servers.KeepFormer].
	until time.Time
}

func (g *group) lists(id string, at netip.AddrPort) bool { return g.addresses[at] && g.owner.owns(id) }

func (g *group) matches(id string, at netip.AddrPort) bool {
	return g.lists(id, at) || g.mtls && g.expects(id, at)
}

func (g *group) expects(id string, at netip.AddrPort) bool {
	return slices.Contains(g.identities, id) && slices.Contains(g.listenPorts, at.Port())
}

// ServersOf returns the servers in a network that a service governs, or nil if it has no policy for servers. s is nil
// if the service is not exported.
func ServersOf(name catalog.ServiceName, s *catalog.Service, cond *catalog.Conditions, trustDomain, network string) *Servers {
	mtls := cond.MTLS[name.String()]
	policies := cond.Access.For(traffic.Name(name))
	var telemetry *traffic.TelemetrySettings
	if s != nil {
		telemetry = s.Traffic.ActiveTelemetry()
	}
	// A default governs every service. Those that consist of sidecars are left out, so that their changes cost xDS servers nothing.
	hasOwnPolicy := slices.ContainsFunc(policies, func(o *access.Object) bool { return o.Default == nil })
	if mtls == nil && telemetry == nil && (s == nil || !hasOwnPolicy && (cond.Defaults == nil || !mayHaveServers(s))) {
		return nil
	}
	if s == nil {
		s = &catalog.Service{}
	}
	out := &Servers{mtls: mtls, access: policies, telemetry: telemetry}
	if mtls != nil {
		out.own = mtls.ServersOf(s, trustDomain)
	}
	for _, link := range Governed(s) {
		for pool := range link.Pools() {
			g := group{
				version:     link.Version.Name,
				cluster:     pool.Set.Cluster,
				port:        s.AccessPort(link.Port),
				mtls:        mtls.Covers(link.Port),
				addresses:   map[netip.AddrPort]bool{},
				owner:       ownerOf(pool.Set),
				identities:  pool.Set.DeclaredSPIFFEIDs(trustDomain),
				listenPorts: pool.listenPorts(),
			}
			if cond.Topology.NetworkOf(pool.Region) == network {
				for e := range pool.Endpoints() {
					g.addresses[e.At] = true
				}
			}
			out.groups = append(out.groups, g)
		}
	}
	return out
}

// mayHaveServers reports whether a service can lead to a server without a sidecar.
func mayHaveServers(s *catalog.Service) bool {
	return len(s.Versions) > 0 || slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool {
		return len(b.Set.Identities) > 0 || slices.ContainsFunc(b.Set.Endpoints, func(e catalog.Endpoint) bool { return e.Sidecar == "" })
	})
}

// KeepFormer lets the servers of a backend require mTLS for a while after it has left the routes of a service. previous
// may be nil. It returns when the first of them stops, or zero.
func (s *Servers) KeepFormer(previous *Servers, service catalog.ServiceName, now time.Time, keep time.Duration) (expires time.Time) {
	if previous == nil {
		return expires
	}
	current := s.groups
	for _, g := range previous.groups {
		if !g.mtls || g.version == service || !s.mtls.Covers(catalog.Port{Protocol: catalog.TCP, Number: g.port.Number}) {
			continue
		}
		if slices.ContainsFunc(current, func(c group) bool {
			return c.version == g.version && c.cluster == g.cluster && c.port.Number == g.port.Number
		}) {
			continue
		}
		if g.until.IsZero() {
			g.until = now.Add(keep)
		}
		if !now.Before(g.until) {
			continue
		}
		s.groups = append(s.groups, g)
		if expires.IsZero() || g.until.Before(expires) {
			expires = g.until
		}
	}
	return expires
}

// Telemetry returns the service's telemetry, or nil. s may be nil.
func (s *Servers) Telemetry() *traffic.TelemetrySettings {
	if s == nil {
		return nil
	}
	return s.telemetry
}

// RequiresMTLS reports whether the service's mTLS policy applies to a server.
func (s *Servers) RequiresMTLS(id string, at netip.AddrPort) bool {
	return slices.Contains(s.own.Identities, id) && slices.Contains(s.own.Ports, at.Port()) ||
		slices.ContainsFunc(s.groups, func(g group) bool { return g.mtls && g.matches(id, at) })
}

// PortsOf returns the ports of the service whose requests reach a server. If that is a server of an unknown port, the
// rules of all ports apply.
func (s *Servers) PortsOf(id string, at netip.AddrPort) (ports []access.Port) {
	add := func(matches func(*group) bool) {
		for i := range s.groups {
			if g := &s.groups[i]; matches(g) && !slices.Contains(ports, g.port) {
				ports = append(ports, g.port)
			}
		}
	}
	add(func(g *group) bool { return g.matches(id, at) })
	if len(ports) > 0 || !s.RequiresMTLS(id, at) {
		return ports
	}
	add(func(g *group) bool { return g.mtls })
	if len(ports) == 0 {
		return []access.Port{{}}
	}
	return ports
}

// Index finds the policies of the xDS servers of one region.
type Index struct {
	TrustDomain string
	Region      string
	// Conditions say which cluster a server belongs to. The policies are those in Services, which can be older.
	Conditions *catalog.Conditions
	Services   map[catalog.ServiceName]*Servers
}

// At returns the port of the server with a SPIFFE ID at an address.
func (x *Index) At(id string, at netip.AddrPort) Port {
	p := Port{TrustDomain: x.TrustDomain}
	objects := map[traffic.Origin]*access.Object{}
	for name, s := range x.Services {
		if s.RequiresMTLS(id, at) {
			p.requirements = append(p.requirements, requirement{name, s.mtls})
		}
		if len(s.access) == 0 {
			continue
		}
		for _, port := range s.PortsOf(id, at) {
			scope := access.Scope{Service: traffic.Name(name), Port: port, Region: x.Region, Clusters: x.clustersOf(s, id, at)}
			p.Scopes = append(p.Scopes, scope)
			for _, o := range s.access {
				objects[o.Origin] = o
			}
		}
	}
	if x.Conditions.Defaults != nil {
		for _, o := range x.applyDefaults(&p, id, at) {
			objects[o.Origin] = o
		}
	}
	slices.SortStableFunc(p.requirements, func(a, b requirement) int { return a.service.Compare(b.service) })
	slices.SortStableFunc(p.Scopes, func(a, b access.Scope) int { return a.Service.Compare(b.Service) })
	p.access = access.NewSet(slices.Collect(maps.Values(objects)))
	return p
}

// clustersOf returns the clusters that a server may belong to: those that list it as an endpoint, or else those whose
// networks contain it, or else all of the region. Clusters can use the same addresses, and a server connects to the
// replicas of its own region, so the clusters of that region take precedence.
func (x *Index) clustersOf(s *Servers, id string, at netip.AddrPort) (candidates []string) {
	for i := range s.groups {
		if g := &s.groups[i]; g.lists(id, at) && !slices.Contains(candidates, g.cluster) {
			candidates = append(candidates, g.cluster)
		}
	}
	if len(candidates) == 0 {
		for cluster, networks := range x.Conditions.Networks {
			if slices.ContainsFunc(networks, func(n catalog.ClientPrefix) bool { return n.Prefix.Contains(at.Addr()) }) {
				candidates = append(candidates, cluster)
			}
		}
	}
	if len(candidates) == 0 {
		candidates = slices.Collect(maps.Keys(x.Conditions.ClusterRegion))
	}
	slices.Sort(candidates)
	remote := func(cluster string) bool { return x.Conditions.ClusterRegion[cluster] != x.Region }
	if local := slices.DeleteFunc(slices.Clone(candidates), remote); len(local) > 0 {
		return local
	}
	return candidates
}

// TelemetryAt returns the service whose telemetry a server records, its settings, and the ports that lead to the
// server. The settings are nil if there is no such service. A policy applies only to servers that run in its own
// namespace. If several services share the port, the first by name decides.
func (x *Index) TelemetryAt(id string, at netip.AddrPort) (first catalog.ServiceName, t *traffic.TelemetrySettings, ports []access.Port) {
	for name, s := range x.Services {
		if s.telemetry == nil || !owner(name.Namespace).owns(id) || t != nil && first.Compare(name) < 0 {
			continue
		}
		if leading := s.PortsOf(id, at); len(leading) > 0 {
			first = name
			t = s.telemetry
			ports = leading
		}
	}
	return first, t, ports
}
