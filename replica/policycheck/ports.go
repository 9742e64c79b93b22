package policycheck

import (
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kinds/egress/gateway"
)

var (
	codeAccessBackendDenies = problem.Policies.Declare("access-backend-denies", problem.Error, "Route's backend denies all callers",
		problem.See("access.md#backends-of-routes"), problem.Has(problem.HurtsAsError))
	codeAccessDryRun = problem.Policies.Declare("access-dry-run", problem.Warning, "Dry run would deny a caller",
		problem.See("../mesh/access.md#dry-runs"))
	codeAccessNotEnforced = problem.Policies.Declare("access-not-enforced", problem.Error|problem.Warning,
		"Access policy is not enforced")
	codeAccessForeignBackend = problem.Policies.Declare("access-foreign-backend", problem.Warning,
		"Access policies do not cover a backend", problem.See("access.md#other-namespaces"))
	codeMTLSBackendDirectCalls = problem.Policies.Declare("mtls-backend-direct-calls", problem.Warning, "Direct calls to a backend fail",
		problem.See("access.md#backends-of-routes"))
)

var codeMTLSSharedServers = problem.Policies.Declare("mtls-shared-servers", problem.Error|problem.Warning,
	"mTLS policy affects another service",
	problem.See("access.md#services-that-share-an-identity-and-a-port"), problem.Has(problem.HurtsAsWarning))

var codeMTLSNotOffered = problem.Policies.Declare("mtls-not-offered", problem.Error, "Cluster lists no identity for mTLS",
	problem.See("../mesh/mtls.md#servers-without-a-sidecar"), problem.Has(problem.HurtsAsError))

// Ports is what check needs to compare the policies of the servers' ports with the region's servers and callers. Only the
// replica that an operator asks fills it, so that the region collects this once.
type Ports struct {
	// Replicas list their xDS clients.
	Replicas []*pb.XDSServer
	// Calls are those that xDS clients have reported recently.
	Calls []Call
	// Handshakes are the results of [Prober.Probe].
	Handshakes []Handshake
}

// Examine implements [feature.Snapshot].
func (ports *Ports) Examine(facts *feature.Facts) []feature.Problem {
	return slices.Concat(checkIdentities(facts), ports.checkHandshakes(), ports.checkCertificates(),
		checkSharedServers(facts), ports.checkAccess(facts))
}

// Call says that a workload has sent requests to a service's endpoints in a cluster.
type Call struct {
	Caller  string
	Service catalog.ServiceName
	Cluster string
}

// checkAccess reports what the statuses of access policies cannot know.
func (ports *Ports) checkAccess(facts *feature.Facts) (out []feature.Problem) {
	xdsServers := feature.XDSServers(ports.Replicas)
	servers := &serverport.Federation{
		Services:    facts.Services,
		Conditions:  facts.Conditions,
		TrustDomain: facts.TrustDomain,
		Region:      facts.Region,
		Running:     func() serverport.Running { return xdsServers },
	}
	exits := egressGateways(facts)
	for _, s := range facts.Services {
		if exits[s.Name.String()] && !slices.ContainsFunc(s.Ports, isOrdinaryPort) {
			continue
		}
		out = append(out, checkBackends(facts, s)...)
		out = append(out, checkStrictByDefault(servers, s)...)
		policies := facts.Conditions.Access.For(traffic.Name(s.Name))
		if len(policies) == 0 {
			continue
		}
		governed := slices.ContainsFunc(policies, func(o *access.Object) bool { return o.AppliesIn(facts.Region) })
		if found := serverport.Unenforced(s, facts.Region, xdsServers); governed && found != "" {
			severity := feature.Warning
			if slices.ContainsFunc(policies, (*access.Object).ProtectsByName) && !serverport.AnyEnforces(s, xdsServers) {
				severity = feature.Error
			}
			out = append(out, feature.Problem{
				Severity: severity, Code: codeAccessNotEnforced, Affects: feature.OfService(s.Name),
				Expected: "every server enforces the access policies",
				Found:    found,
				Action:   serverport.HowToEnforceAccess})
		}
		out = append(out, ports.checkDryRuns(facts, s)...)
		if policies[0].Default == nil { // a default applies to the backends too
			out = append(out, checkForeignBackends(s)...)
		}
	}
	return out
}

// egressGateways returns the services whose Envoys require mTLS and check their callers by rules of their own.
func egressGateways(facts *feature.Facts) map[string]bool {
	services := map[string]bool{gateway.DefaultService: true}
	for _, g := range gateway.InEffect(facts.Objects, facts.Conditions.ClusterRegion) {
		services[g.Service.String()] = true
	}
	return services
}

// isOrdinaryPort keeps the checks of a service that an EgressGateway names by mistake.
func isOrdinaryPort(p catalog.Port) bool {
	return p.Number != gateway.TunnelPort && p.Number != gateway.StatusPort
}

// checkForeignBackends reports the backends to which the access policies of a service do not apply.
func checkForeignBackends(s *catalog.Service) (out []feature.Problem) {
	for _, link := range serverport.Links(s) {
		p := feature.Problem{Code: codeAccessForeignBackend,
			Subject:  fmt.Sprintf("service %s, a backend of %s", link.Version.Name, s.Name),
			Expected: "the parent's access policies apply to all of its requests",
			Found:    "this backend is in another namespace, so only its own policies decide who may call it",
			Action: "ask the owners of namespace " + link.Version.Name.Namespace + " for an AccessPolicy with the same rules, " +
				"or use a backend in the parent's namespace",
			Affects: feature.OfService(s.Name)}
		if !link.Governs() && !slices.ContainsFunc(out, p.SameAs) {
			out = append(out, p)
		}
	}
	return out
}

// checkBackends reports the exported backends whose own policies disagree with those of their parent.
func checkBackends(facts *feature.Facts, s *catalog.Service) (out []feature.Problem) {
	if len(s.Versions) == 0 {
		return nil
	}
	policy := serverport.MTLSOf(facts.Conditions, s)
	if policy == nil {
		return nil
	}
	add := func(p feature.Problem) {
		if !slices.ContainsFunc(out, p.SameAs) {
			out = append(out, p)
		}
	}
	for _, link := range serverport.Governed(s) {
		backend := link.Version
		exported := slices.ContainsFunc(backend.Backends, func(b catalog.Backend) bool { return !b.Set.Unexported })
		if !link.IsBackend() || !exported || !policy.Covers(link.Port) {
			continue
		}
		subject := fmt.Sprintf("service %s, a backend of %s", backend.Name, s.Name)
		if link.RejectsDirectCalls(facts.Conditions.MTLS) {
			add(feature.Problem{Code: codeMTLSBackendDirectCalls, Subject: subject,
				Expected: "it requires mTLS, as its parent does",
				Found:    "its servers require mTLS for the parent, so direct calls to it fail",
				Action:   "if it has direct callers, run: federator mtls require " + backend.Name.String(),
				Affects:  feature.OfService(backend.Name)})
		}
		if serverport.OfService(backend, link.VersionPort, facts.Conditions, facts.TrustDomain).AllowsNoWorkload() {
			add(feature.Problem{Code: codeAccessBackendDenies, Subject: subject,
				Expected: "its own access policies allow the parent's callers",
				Found:    "they allow nobody, so the requests that are routed to it fail",
				Action:   "add it to the targetRefs of the parent's AccessPolicy",
				Affects:  feature.OfService(s.Name, backend.Name)})
		}
	}
	return out
}

// checkDryRuns reports the recent callers that would lose all access to a port of a service.
func (ports *Ports) checkDryRuns(facts *feature.Facts, s *catalog.Service) (out []feature.Problem) {
	if !slices.ContainsFunc(facts.Conditions.Access.For(traffic.Name(s.Name)), func(o *access.Object) bool { return o.Policy.DryRun }) {
		return nil
	}
	type place struct {
		cluster string
		port    uint16
	}
	tables := map[place]access.Table{}
	for _, call := range ports.Calls {
		for _, p := range s.Ports {
			if call.Service != s.Name || p.Protocol != catalog.TCP {
				continue
			}
			at := place{call.Cluster, p.Number}
			if _, known := tables[at]; !known {
				port := serverport.OfService(s, p, facts.Conditions, facts.TrustDomain, call.Cluster)
				hasSidecars := func(b catalog.Backend) bool { return b.Set.Cluster == call.Cluster && b.Set.HasSidecars() }
				port.Sidecar = slices.ContainsFunc(s.Backends, hasSidecars)
				tables[at] = port.Policy().Table
			}
			dryRun := tables[at].ClassOf(call.Caller).DryRun
			found := feature.Problem{
				Code: codeAccessDryRun, Subject: fmt.Sprintf("caller %s of %s", call.Caller, s.Name),
				Expected: "the dry run allows the service's current callers",
				Found:    fmt.Sprintf("it would deny this caller every request to port %d", p.Number),
				Action:   "add an allow rule before you remove dryRun, unless that is intended",
				Affects:  feature.OfService(s.Name)}
			if dryRun != nil && dryRun.Denied && !slices.ContainsFunc(out, found.SameAs) {
				out = append(out, found)
			}
		}
	}
	return out
}

// checkSharedServers reports the ports that the mTLS policy of another service or port breaks.
func checkSharedServers(facts *feature.Facts) (out []feature.Problem) {
	all := &serverport.Federation{
		Services:    facts.Services,
		Conditions:  facts.Conditions,
		TrustDomain: facts.TrustDomain,
		Region:      facts.Region,
		Running: func() serverport.Running {
			return feature.KnownXDSServers([]*pb.XDSServer{{Clients: facts.XDSClients}})
		},
	}
	for _, f := range all.SharedServers(facts.Conditions.MTLS, facts.Conditions.MTLS) {
		severity := feature.Warning
		if f.Plaintext {
			severity = feature.Error
		}
		out = append(out, feature.Problem{
			Severity: severity, Code: codeMTLSSharedServers, Subject: fmt.Sprintf("port %d of service %s", f.Port, f.Service),
			Expected: "servers that only the mTLS policy of this port applies to",
			Found:    fmt.Sprintf("the policy of %s also applies to servers with %s, so %s", f.Policy, f.Because, f.Effect()),
			Action: "give this service its own identity or port, or require mTLS with the same callers for both. " +
				"A policy remembers earlier servers until it is written with --loosen; see: federator mtls list",
			Affects: feature.OfService(f.Service)})
	}
	return out
}

// checkIdentities reports the clusters that list no identity for a service that requires mTLS.
func checkIdentities(facts *feature.Facts) (out []feature.Problem) {
	if len(facts.Conditions.MTLS) == 0 {
		return nil
	}
	for _, s := range facts.Services {
		for _, cluster := range facts.Conditions.MTLS[s.Name.String()].Lacking(s, facts.TrustDomain) {
			out = append(out, feature.Problem{
				Code: codeMTLSNotOffered, Subject: "service " + s.Name.String() + " in cluster " + cluster,
				Expected: "identities of " + facts.TrustDomain + ", since the service requires mTLS",
				Found:    "no identities, so no xDS client is sent to this cluster",
				Action:   serverport.HowToSetIdentities,
				Affects:  feature.OfService(s.Name)})
		}
	}
	return out
}
