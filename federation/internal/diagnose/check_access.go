package diagnose

import (
	"fmt"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/serverport"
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

// Problem mtls-shared-servers (error, warning): An mTLS policy also applies to [the servers of another
// service](xds.md#services-that-share-an-identity-and-a-port). They reject that service's plaintext clients (error) or some of its
// allowed callers (warning).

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
	xdsServers := feature.XDSServers(v.Access.Replicas)
	for _, s := range v.Services {
		out = append(out, v.checkBackends(s)...)
		if len(v.Conditions.Access.For(traffic.Name(s.Name))) == 0 {
			continue
		}
		if found := serverport.Unenforced(s, v.Self.Region, xdsServers); found != "" {
			out = append(out, problem{severity: warning, code: "access-not-enforced", subject: "service " + s.Name.String(),
				affects:  feature.OfService(s.Name),
				expected: "every server enforces the access policies", found: found, action: serverport.HowToEnforceAccess})
		}
		out = append(out, v.checkDryRuns(s)...)
		out = append(out, checkForeignBackends(s)...)
	}
	return out
}

// checkForeignBackends reports the backends to which the access policies of a service do not apply.
func checkForeignBackends(s *catalog.Service) (out []problem) {
	for _, link := range serverport.Links(s) {
		p := problem{
			severity: warning, code: "access-foreign-backend", subject: fmt.Sprintf("service %s, a backend of %s", link.Version.Name, s.Name),
			affects:  feature.OfService(s.Name),
			expected: "the parent's access policies apply to all of its requests",
			found:    "this backend is in another namespace, so only its own policies decide who may call it",
			action:   "ask the owners of namespace " + link.Version.Name.Namespace + " for an AccessPolicy with the same rules, or use a backend in the parent's namespace",
		}
		if !link.Governs() && !slices.ContainsFunc(out, p.sameAs) {
			out = append(out, p)
		}
	}
	return out
}

// checkBackends reports the exported backends whose own policies disagree with those of their parent.
func (v *View) checkBackends(s *catalog.Service) (out []problem) {
	add := func(p problem) {
		if !slices.ContainsFunc(out, p.sameAs) {
			out = append(out, p)
		}
	}
	for _, link := range serverport.Governed(s) {
		backend := link.Version
		exported := slices.ContainsFunc(backend.Backends, func(b catalog.Backend) bool { return !b.Set.Unexported })
		if !link.IsBackend() || !exported || !link.ParentUsesMTLS(v.Conditions.MTLS) {
			continue
		}
		subject := fmt.Sprintf("service %s, a backend of %s", backend.Name, s.Name)
		if link.RejectsDirectCalls(v.Conditions.MTLS) {
			add(problem{severity: warning, code: "mtls-backend-direct-calls", subject: subject,
				affects:  feature.OfService(backend.Name),
				expected: "it requires mTLS, as its parent does",
				found:    "its servers require mTLS for the parent, so direct calls to it fail", action: "if it has direct callers, run: federator mtls require " + backend.Name.String()})
		}
		if serverport.OfService(backend, link.VersionPort, v.Conditions, v.TrustDomain).AllowsNoWorkload() {
			add(problem{severity: severe, code: "access-backend-denies", subject: subject,
				affects:  feature.OfService(s.Name, backend.Name),
				expected: "its own access policies allow the parent's callers",
				found:    "they allow nobody, so the requests that are routed to it fail", action: "add it to the targetRefs of the parent's AccessPolicy"})
		}
	}
	return out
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
				port := serverport.OfService(s, p, v.Conditions, v.TrustDomain, call.Cluster)
				hasSidecars := func(b catalog.Backend) bool { return b.Set.Cluster == call.Cluster && b.Set.HasSidecars() }
				port.Sidecar = slices.ContainsFunc(s.Backends, hasSidecars)
				tables[at] = port.Policy().Table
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

// checkSharedServers reports the ports that the mTLS policy of another service or port breaks.
func (v *View) checkSharedServers() (out []problem) {
	all := &serverport.Federation{
		Services:    v.Services,
		Conditions:  v.Conditions,
		TrustDomain: v.TrustDomain,
		Region:      v.Self.Region,
		Running:     func() serverport.Running { return feature.KnownXDSServers([]*pb.XDSServer{v.XDS}) },
	}
	for _, f := range all.SharedServers(v.Conditions.MTLS, v.Conditions.MTLS) {
		severity := warning
		if f.Plaintext {
			severity = severe
		}
		out = append(out, problem{
			severity: severity, code: "mtls-shared-servers", subject: fmt.Sprintf("port %d of service %s", f.Port, f.Service),
			affects:  feature.OfService(f.Service),
			expected: "servers that only the mTLS policy of this port applies to",
			found:    fmt.Sprintf("the policy of %s also applies to servers with %s, so %s", f.Policy, f.Because, f.Effect()),
			action: "give this service its own identity or port, or require mTLS with the same callers for both. " +
				"A policy remembers earlier servers until it is written with --loosen; see: federator mtls list",
		})
	}
	return out
}
