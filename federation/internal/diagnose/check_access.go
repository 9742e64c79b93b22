package diagnose

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/tenancy"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/peering/pb"
)

// Problem access-backend-denies (error): The access policies of [a route's backend](access.md#backends-of-routes) allow nobody, so the
// requests that are routed to it fail.
//
// Problem access-dry-run (warning): A [dry run](access.md#dry-runs) would deny a workload that has called the service in the last hour.
//
// Problem access-not-enforced (warning): An AccessPolicy governs a service, and a healthy endpoint in this region is not connected to xDS
// as a server.
//
// Problem access-foreign-backend (warning): A service has access policies and routes to [another namespace](access.md#other-namespaces),
// where they do not apply.
//
// Problem mtls-backend-direct-calls (warning): A route's backend is exported and has no mTLS policy. Its servers [require mTLS for the
// parent](access.md#backends-of-routes), so direct calls fail.

// AccessFacts are what check needs to compare access policies with the region's servers and callers.
type AccessFacts struct {
	// Replicas list their xDS clients.
	Replicas []*pb.XDSServer
	// Calls are those that xDS clients have reported recently.
	Calls []Call
}

// Call says that a workload has sent requests to a service's endpoints in a cluster.
type Call struct {
	Caller  string
	Service catalog.ServiceName
	Cluster string
}

// checkAccess reports what the statuses of access policies cannot know.
func (v *View) checkAccess() (out []problem) {
	xdsServers := XDSServers(v.Access.Replicas)
	for _, s := range v.Services {
		out = append(out, v.checkBackends(s)...)
		if len(v.Conditions.Access.For(traffic.Name(s.Name))) == 0 {
			continue
		}
		if found := Unenforced(s, v.Self.Region, xdsServers); found != "" {
			out = append(out, problem{severity: warning, code: "access-not-enforced", subject: "service " + s.Name.String(),
				affects:  feature.OfService(s.Name),
				expected: "every server enforces the access policies", found: found, action: HowToEnforceAccess})
		}
		out = append(out, v.checkDryRuns(s)...)
		out = append(out, checkForeignBackends(s)...)
	}
	return out
}

// checkForeignBackends reports the backends to which the access policies of a service do not apply.
func checkForeignBackends(s *catalog.Service) (out []problem) {
	for _, use := range s.PortUses() {
		p := problem{
			severity: warning, code: "access-foreign-backend", subject: fmt.Sprintf("service %s, a backend of %s", use.Version.Name, s.Name),
			affects:  feature.OfService(s.Name),
			expected: "the parent's access policies apply to all of its requests",
			found:    "this backend is in another namespace, so only its own policies decide who may call it",
			action:   "ask the owners of namespace " + use.Version.Name.Namespace + " for an AccessPolicy with the same rules, or use a backend in the parent's namespace",
		}
		if !tenancy.Governs(s.Name, use.Version.Name) && !slices.ContainsFunc(out, p.sameAs) {
			out = append(out, p)
		}
	}
	return out
}

// HowToEnforceAccess is the remedy for a server that does not use xDS.
const HowToEnforceAccess = "use an xDS-enabled gRPC server, or put Envoy with --serve in front of the program (docs/xds.md)"

// ServerIdentities has the SPIFFE IDs of the region's xDS servers, by the address at which they serve.
type ServerIdentities map[netip.AddrPort]string

// Enforces reports whether the server at an endpoint of a set enforces the policies of the set's service.
func (servers ServerIdentities) Enforces(set *catalog.EndpointSet, at netip.AddrPort) bool {
	id, connected := servers[at]
	return connected && tenancy.OwnerOf(set).Owns(id)
}

// XDSServers returns the servers of all replicas. It returns nil if the list is incomplete.
func XDSServers(replicas []*pb.XDSServer) ServerIdentities {
	if len(replicas) == 0 || slices.ContainsFunc(replicas, func(r *pb.XDSServer) bool { return r.GetError() != "" || r.GetUnlisted() > 0 }) {
		return nil
	}
	return KnownXDSServers(replicas)
}

// KnownXDSServers returns the servers that the replicas have listed.
func KnownXDSServers(replicas []*pb.XDSServer) ServerIdentities {
	servers := ServerIdentities{}
	for _, r := range replicas {
		for _, c := range r.GetClients() {
			from, _ := netip.ParseAddrPort(c.GetAddress()) // the replica wrote it
			for _, t := range c.GetTargets() {
				at, err := netip.ParseAddrPort("0.0.0.0" + t.GetName()[max(0, strings.LastIndex(t.GetName(), ":")):])
				if t.GetRole() != "server" || err != nil {
					continue
				}
				ip := from.Addr()
				if bound, err := netip.ParseAddrPort(t.GetName()); err == nil && !bound.Addr().IsUnspecified() {
					ip = bound.Addr()
				}
				servers[netip.AddrPortFrom(ip.Unmap(), at.Port())] = c.GetIdentity()
			}
		}
	}
	return servers
}

// Unenforced describes the healthy endpoints in a region that receive a service's requests and are
// not among the xDS servers. It returns "" if there are none, or if xdsServers is nil.
func Unenforced(s *catalog.Service, region string, xdsServers ServerIdentities) string {
	var found []string
	for _, use := range tenancy.GovernedUses(s) {
		for _, b := range use.Version.Backends {
			p, has := b.Set.Exposes(use.VersionPort)
			for i := 0; has && b.Region == region && i < len(b.Health); i++ {
				e := &b.Set.Endpoints[i]
				if at := netip.AddrPortFrom(e.Address, e.PortNumber(p)); b.Health[i] == catalog.Healthy && e.Sidecar == "" && !xdsServers.Enforces(b.Set, at) {
					found = append(found, at.String())
				}
			}
		}
	}
	if xdsServers == nil || len(found) == 0 {
		return ""
	}
	slices.Sort(found)
	return fmt.Sprintf("these endpoints of %s in %s are not connected to xDS as servers of its namespace, so they enforce nothing: %s",
		s.Name, region, strings.Join(most(slices.Compact(found), 3), ", "))
}

// checkBackends reports the exported backends whose own policies disagree with those of their parent.
func (v *View) checkBackends(s *catalog.Service) (out []problem) {
	add := func(p problem) {
		if !slices.ContainsFunc(out, p.sameAs) {
			out = append(out, p)
		}
	}
	for _, use := range tenancy.GovernedUses(s) {
		backend := use.Version
		exported := slices.ContainsFunc(backend.Backends, func(b catalog.Backend) bool { return !b.Set.Unexported })
		if backend.Name == s.Name || !exported || !v.Conditions.MTLS[s.Name.String()].Covers(use.Port) {
			continue
		}
		subject := fmt.Sprintf("service %s, a backend of %s", backend.Name, s.Name)
		if !v.Conditions.MTLS[backend.Name.String()].Covers(use.VersionPort) {
			add(problem{severity: warning, code: "mtls-backend-direct-calls", subject: subject,
				affects:  feature.OfService(backend.Name),
				expected: "it requires mTLS, as its parent does",
				found:    "its servers require mTLS for the parent, so direct calls to it fail", action: "if it has direct callers, run: federator mtls require " + backend.Name.String()})
		}
		scope := access.Scope{Service: traffic.Name(backend.Name), Port: backend.AccessPort(use.VersionPort)}
		if len(v.Conditions.Access.Compile(v.accessServer(scope))) == 0 {
			add(problem{severity: severe, code: "access-backend-denies", subject: subject,
				affects:  feature.OfService(s.Name, backend.Name),
				expected: "its own access policies allow the parent's callers",
				found:    "they allow nobody, so the requests that are routed to it fail", action: "add it to the targetRefs of the parent's AccessPolicy"})
		}
	}
	return out
}

// accessServer is a server that admits every workload by mTLS.
func (v *View) accessServer(scope access.Scope) access.Server {
	return access.Server{TrustDomain: v.TrustDomain, Callers: []string{access.Caller("*").ID(v.TrustDomain)}, Scopes: []access.Scope{scope}}
}

// checkDryRuns reports the recent callers that would lose all access to a port of a service.
func (v *View) checkDryRuns(s *catalog.Service) (out []problem) {
	if !slices.ContainsFunc(v.Conditions.Access.For(traffic.Name(s.Name)), func(o *access.Object) bool { return o.Policy.DryRun }) {
		return nil
	}
	type place struct {
		cluster string
		port    uint16
	}
	tables := map[place]access.Table{}
	for _, call := range v.Access.Calls {
		for _, p := range s.Ports {
			if call.Service != s.Name || p.Protocol != catalog.TCP {
				continue
			}
			at := place{call.Cluster, p.Number}
			if _, known := tables[at]; !known {
				server := v.accessServer(access.Scope{Service: traffic.Name(s.Name), Port: s.AccessPort(p), Clusters: []string{call.Cluster}})
				hasSidecars := func(b catalog.Backend) bool { return b.Set.Cluster == call.Cluster && b.Set.HasSidecars() }
				if !v.Conditions.MTLS[s.Name.String()].Covers(p) && !slices.ContainsFunc(s.Backends, hasSidecars) {
					server.Callers = nil
				}
				tables[at] = v.Conditions.Access.Compile(server)
			}
			dryRun := tables[at].ClassOf(call.Caller).DryRun
			found := problem{severity: warning, code: "access-dry-run", subject: fmt.Sprintf("caller %s of %s", call.Caller, s.Name),
				affects:  feature.OfService(s.Name),
				expected: "the dry run allows the service's current callers", found: fmt.Sprintf("it would deny this caller every request to port %d", p.Number),
				action: "add an allow rule before you remove dryRun, unless that is intended"}
			if dryRun != nil && dryRun.Denied && !slices.ContainsFunc(out, found.sameAs) {
				out = append(out, found)
			}
		}
	}
	return out
}
