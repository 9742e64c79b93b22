package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/diagnose"
	"github.com/federator/federator/peering/pb"
)

const maxCallers = 256

// RequireMTLS requires mTLS for a service. Every cluster that exports it must list its identities, or
// have sidecars.
func (s *Server) RequireMTLS(ctx context.Context, r *pb.RequireMTLSRequest) (*pb.MTLSInfo, error) {
	service, err := s.mtlsService(r.GetService())
	if err != nil {
		return nil, err
	}
	policy, err := mtlsPolicy(r, service, s.TrustDomain)
	if err != nil {
		return nil, err
	}
	var before *catalog.MTLS
	if o, err := s.object(catalog.KindMTLS, r.GetService()); err == nil {
		before = catalog.ReadMTLS(o)
	}
	// A cluster that already lacked identities must not prevent the removal of a caller.
	known := before.Lacking(service, s.TrustDomain)
	lacking := slices.DeleteFunc(policy.Lacking(service, s.TrustDomain), func(c string) bool { return slices.Contains(known, c) })
	if exported := s.Catalog.Service(service.Name) != nil; exported && len(lacking) > 0 {
		return nil, unmet("NOT_OFFERED", "expected identities of %s in every cluster that exports %s, found none in %s; %s", s.TrustDomain, service.Name, strings.Join(most(lacking, maxSuggested), ", "), diagnose.HowToSetIdentities)
	}
	if lost := loosened(before, policy, service); lost != "" && !r.GetLoosen() {
		return nil, unmet("LOOSENS", "this command replaces the whole policy of %s, and %s; repeat the settings that you want to keep (see federator mtls list), or pass --loosen", service.Name, lost)
	}
	if before != nil && !r.GetLoosen() { // keep servers that are temporarily withdrawn
		policy.Servers = before.Servers
	}
	policy.Servers = policy.ServersOf(service, s.TrustDomain)
	policy.Subsumed = subsumed(before, policy, s.TrustDomain)
	if !r.GetForce() {
		if err := s.refuseBrokenRoutes(service, policy); err != nil {
			return nil, err
		}
		if err := s.refuseSharedServers(ctx, service.Name.String(), before, policy); err != nil {
			return nil, err
		}
	}
	warnings, err := s.checkPlaintextCallers(ctx, r, service, policy)
	if err != nil {
		return nil, err
	}
	o, err := s.write(ctx, catalog.ObjectKey{Kind: catalog.KindMTLS, Name: r.GetService()}, policy)
	if err != nil {
		return nil, err
	}
	info := s.mtlsInfo(o)
	info.Warnings = append(warnings, s.stricterBackends(service.Name, policy)...)
	info.Clusters = mtlsFromClusters(s.Catalog.Conditions())[r.GetService()]
	return info, nil
}

// subsumed returns the earlier callers that the next policy allows without listing them.
func subsumed(before, next *catalog.MTLS, trustDomain string) []string {
	if before == nil {
		return nil
	}
	kept := slices.DeleteFunc(slices.Concat(before.Callers, before.Subsumed), func(caller string) bool {
		return slices.Contains(next.Callers, caller) || !diagnose.Allows(next.Callers, caller, trustDomain)
	})
	return kept[:min(len(kept), maxCallers-len(next.Callers))]
}

// mtlsPolicy checks a request against its service.
func mtlsPolicy(r *pb.RequireMTLSRequest, service *catalog.Service, trustDomain string) (*catalog.MTLS, error) {
	policy := &catalog.MTLS{Callers: slices.Compact(slices.Sorted(slices.Values(r.GetCallers()))), Redirect: map[uint16]uint16{}}
	if len(policy.Callers) > maxCallers {
		return nil, invalid("expected at most %d callers, found %d; allow whole namespaces as NAMESPACE/*", maxCallers, len(policy.Callers))
	}
	for _, caller := range policy.Callers {
		if err := catalog.ValidateCaller(caller); err != nil {
			return nil, invalid("%v", err)
		}
		if _, own := catalog.SPIFFEID(trustDomain, caller); !own {
			return nil, invalid("caller %s: expected an identity in the trust domain %s", caller, trustDomain)
		}
	}
	for _, written := range r.GetPorts() {
		p, err := tcpPort(service, written)
		if err != nil {
			return nil, err
		}
		policy.Ports = append(policy.Ports, p.Number)
	}
	policy.Ports = slices.Compact(slices.Sorted(slices.Values(policy.Ports)))
	if !slices.ContainsFunc(service.Ports, policy.Covers) {
		return nil, invalid("expected a service with a TCP port, found none in %s", service.Name)
	}
	for _, from := range slices.Sorted(maps.Keys(r.GetRedirect())) {
		if err := redirect(policy, service, from, r.GetRedirect()[from]); err != nil {
			return nil, err
		}
	}
	return policy, nil
}

// redirect adds a redirect to the policy. The plaintext port may no longer exist, in which case it is
// given by number.
func redirect(policy *catalog.MTLS, service *catalog.Service, plain, secure string) error {
	from, err := tcpPort(service, plain)
	if n, notNumber := strconv.ParseUint(plain, 10, 16); notNumber == nil && n > 0 {
		from, err = catalog.Port{Protocol: catalog.TCP, Number: uint16(n)}, nil
	}
	if err != nil {
		return err
	}
	to, err := tcpPort(service, secure)
	if err != nil {
		return err
	}
	if policy.Covers(from) || !policy.Covers(to) {
		return invalid("redirect %s=%s must lead from a plaintext port to an mTLS port; pass --port %s", plain, secure, secure)
	}
	for _, b := range service.Backends {
		_, before := b.Set.Exposes(from)
		if _, after := b.Set.Exposes(to); before && !after {
			return unmet("NOT_OFFERED", "expected port %s in every cluster that exports port %s of %s, found none in %s; export it there first", secure, plain, service.Name, b.Set.Cluster)
		}
	}
	policy.Redirect[from.Number] = to.Number
	return nil
}

// tcpPort finds a port by its name or number.
func tcpPort(service *catalog.Service, written string) (catalog.Port, error) {
	var known []string
	for _, p := range service.Ports {
		number := strconv.Itoa(int(p.Number))
		switch {
		case p.Protocol != catalog.TCP:
		case written == number || written == p.Name && written != "":
			return p, nil
		default:
			known = append(known, strings.TrimSpace(p.Name+" "+number))
		}
	}
	return catalog.Port{}, invalid("port %.40q: expected the name or number of a TCP port of %s, which has: %s", written, service.Name, strings.Join(known, ", "))
}

// loosened describes a protection of the previous policy that the next one drops, or returns "".
func loosened(before, next *catalog.MTLS, service *catalog.Service) string {
	if before == nil {
		return ""
	}
	for _, p := range service.Ports {
		if before.Covers(p) && !next.Covers(p) {
			return fmt.Sprintf("port %d would accept plaintext", p.Number)
		}
	}
	for _, from := range slices.Sorted(maps.Keys(before.Redirect)) {
		if next.Redirect[from] == 0 {
			return fmt.Sprintf("the clients of port %d would no longer be redirected", from)
		}
	}
	if len(before.Callers) > 0 && len(next.Callers) == 0 {
		return "every workload could call it"
	}
	return ""
}

func (s *Server) mtlsInfo(o *catalog.Object) *pb.MTLSInfo {
	out := s.describeMTLS(o.Name, catalog.ReadMTLS(o))
	out.Meta = metaOf(o)
	return out
}

func (s *Server) describeMTLS(written string, policy *catalog.MTLS) *pb.MTLSInfo {
	out := &pb.MTLSInfo{Service: written, Callers: policy.Callers, Redirect: map[uint32]uint32{}}
	for _, p := range policy.Ports {
		out.Ports = append(out.Ports, uint32(p))
	}
	for from, to := range policy.Redirect {
		out.Redirect[uint32(from)] = uint32(to)
	}
	name, _ := catalog.ParseServiceName(written) // an invalid name matches no service
	if service := s.Catalog.Service(name); service != nil {
		out.Lacking = policy.Lacking(service, s.TrustDomain)
	}
	return out
}
