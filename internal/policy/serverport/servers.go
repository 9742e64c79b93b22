package ir

import (
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/tenancy"
)

// inbound holds the servers that the mTLS and access policies of one service govern. A server reports
// only its identity and listen address, so policies are matched by those.
type inbound struct {
	// servers are the service's own that require mTLS, including those that the policy has recorded.
	servers catalog.Servers
	groups  []serverGroup
	// callers are the SPIFFE IDs that mTLS admits; a * at the end stands for any rest. They are nil
	// without an mTLS policy.
	callers []string
	// policies are the service's access policies.
	policies []*access.Object
}

// serverGroup holds the servers in one cluster that receive the requests to one port of a service.
// They belong to the service itself or to a backend of its routes in its namespace.
type serverGroup struct {
	version catalog.ServiceName
	cluster string
	port    access.Port
	mtls    bool
	// addresses also match a server that runs with the wrong identity, so that it is not told to
	// serve in plaintext. A cluster in another network has none: a local server at the same address
	// is unrelated.
	addresses map[netip.AddrPort]bool
	// owner limits that to the identities of one namespace.
	owner tenancy.Owner
	// identities and listenPorts match a server that is not an endpoint yet. That is done only with
	// mTLS, whose owner has been warned about services that share both.
	identities  []string
	listenPorts map[uint16]bool
	// until is set if the version has left the routes; see [inbound.keepFormerGroups].
	until time.Time
}

func (g *serverGroup) lists(id string, at netip.AddrPort) bool {
	return g.addresses[at] && g.owner.Owns(id)
}

func (g *serverGroup) runsAs(id string, port uint16) bool {
	return g.mtls && g.listenPorts[port] && slices.Contains(g.identities, id)
}

func serverGroups(policy *catalog.MTLS, s *catalog.Service, topology *catalog.Topology, trustDomain string) (groups []serverGroup) {
	for _, use := range tenancy.GovernedUses(s) {
		for _, b := range use.Version.Backends {
			p, has := b.Set.Exposes(use.VersionPort)
			if !has {
				continue
			}
			g := serverGroup{
				version: use.Version.Name, cluster: b.Set.Cluster, port: s.AccessPort(use.Port), mtls: policy.Covers(use.Port),
				addresses: map[netip.AddrPort]bool{}, identities: b.Set.DeclaredSPIFFEIDs(trustDomain), listenPorts: map[uint16]bool{},
				owner: tenancy.OwnerOf(b.Set),
			}
			if len(b.Set.Endpoints) == 0 {
				g.listenPorts[p.Number] = true
			}
			local := !topology.Remote(b.Region)
			for i := range b.Set.Endpoints {
				e := &b.Set.Endpoints[i]
				g.listenPorts[e.PortNumber(p)] = true
				if local {
					g.addresses[netip.AddrPortFrom(e.Address, e.PortNumber(p))] = true
				}
			}
			groups = append(groups, g)
		}
	}
	return groups
}

// newInbound finds the servers of a service. s is nil if it is not exported, and policy is nil if it
// does not require mTLS.
func newInbound(policy *catalog.MTLS, s *catalog.Service, topology *catalog.Topology, trustDomain string) *inbound {
	if s == nil {
		s = &catalog.Service{}
	}
	in := &inbound{groups: serverGroups(policy, s, topology, trustDomain)}
	if policy == nil {
		return in
	}
	in.servers = policy.ServersOf(s, trustDomain)
	for _, written := range policy.Callers {
		id, _ := catalog.SPIFFEID(trustDomain, written)
		in.callers = append(in.callers, id)
	}
	if len(in.callers) == 0 {
		in.callers = EveryWorkload(trustDomain)
	}
	for _, written := range policy.Subsumed { // these allow nobody else, and keep their filter chains
		id, _ := catalog.SPIFFEID(trustDomain, written)
		if slices.ContainsFunc(in.callers, func(pattern string) bool { return Includes(pattern, id) }) {
			in.callers = append(in.callers, id)
		}
	}
	return in
}

// requiresMTLS reports whether the service's mTLS policy applies to a server.
func (in *inbound) requiresMTLS(id string, at netip.AddrPort) bool {
	return slices.Contains(in.servers.Identities, id) && slices.Contains(in.servers.Ports, at.Port()) ||
		slices.ContainsFunc(in.groups, func(g serverGroup) bool { return g.mtls && g.lists(id, at) || g.runsAs(id, at.Port()) })
}

// portsOf returns the ports of the service whose requests reach a server, and the clusters that list
// the server as an endpoint. If it is a server of an unknown port, the rules of all ports apply.
func (in *inbound) portsOf(id string, at netip.AddrPort) (ports []access.Port, clusters []string) {
	add := func(matches func(*serverGroup) bool) {
		for i := range in.groups {
			if g := &in.groups[i]; matches(g) && !slices.Contains(ports, g.port) {
				ports = append(ports, g.port)
			}
		}
	}
	for _, g := range in.groups {
		if g.lists(id, at) && !slices.Contains(clusters, g.cluster) {
			clusters = append(clusters, g.cluster)
		}
	}
	add(func(g *serverGroup) bool { return g.lists(id, at) || g.runsAs(id, at.Port()) })
	if len(ports) > 0 || !in.requiresMTLS(id, at) {
		return ports, clusters
	}
	if add(func(g *serverGroup) bool { return g.mtls }); len(ports) == 0 {
		ports = []access.Port{{}}
	}
	return ports, nil
}

func EveryWorkload(trustDomain string) []string { return []string{"spiffe://" + trustDomain + "/ns/*"} }

// SortedOrDenyAll sorts the IDs. For an empty list it returns an ID that is never issued, because clients
// treat an empty list as "allow all".
func SortedOrDenyAll(ids []string, trustDomain string) []string {
	if len(ids) == 0 {
		return []string{"spiffe://" + trustDomain + "/nobody"}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// intersectCallers returns the callers that two lists allow.
func intersectCallers(a, b []string) (out []string) {
	for _, pair := range [][2][]string{{a, b}, {b, a}} {
		for _, caller := range pair[0] {
			if slices.ContainsFunc(pair[1], func(other string) bool { return Includes(other, caller) }) {
				out = append(out, caller)
			}
		}
	}
	return out
}

func Includes(pattern, name string) bool { return access.Includes(pattern, name) }
