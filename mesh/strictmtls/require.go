package strictmtls

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
)

// RequireMTLS requires mTLS for a service. Every cluster that exports it must list its identities, or
// have sidecars.
func (s *Policies) RequireMTLS(ctx context.Context, r *pb.RequireMTLSRequest) (*pb.MTLSInfo, error) {
	service, err := s.mtlsService(r.GetService())
	if err != nil {
		return nil, err
	}
	policy, err := mtlsPolicy(r, service, s.TrustDomain)
	if err != nil {
		return nil, err
	}
	var before *catalog.MTLS
	if o := s.Find(catalog.KindMTLS, r.GetService()); o != nil {
		before = catalog.ReadMTLS(o)
	}
	// A cluster that already lacked identities must not prevent the removal of a caller.
	known := before.Lacking(service, s.TrustDomain)
	lacking := slices.DeleteFunc(policy.Lacking(service, s.TrustDomain), func(c string) bool { return slices.Contains(known, c) })
	if exported := s.Catalog.Service(service.Name) != nil; exported && len(lacking) > 0 {
		return nil, apierror.Unmet("NOT_OFFERED", "expected identities of %s in every cluster that exports %s, found none in %s; %s",
			s.TrustDomain, service.Name, strings.Join(brief.Most(lacking, maxSuggested), ", "), serverport.HowToSetIdentities)
	}
	if lost := loosened(before, policy, service); lost != "" && !r.GetLoosen() {
		return nil, apierror.Unmet("LOOSENS", "this command replaces the whole policy of %s, and %s; "+
			"repeat the settings that you want to keep (see federator mtls list), or pass --loosen", service.Name, lost)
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
	o, err := s.Write(ctx, catalog.ObjectKey{Kind: catalog.KindMTLS, Name: r.GetService()}, policy)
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
		return slices.Contains(next.Callers, caller) || !access.Lists(next.Callers, caller, trustDomain)
	})
	return kept[:min(len(kept), access.MaxCallers-len(next.Callers))]
}

// mtlsPolicy checks a request against its service.
func mtlsPolicy(r *pb.RequireMTLSRequest, service *catalog.Service, trustDomain string) (*catalog.MTLS, error) {
	policy := &catalog.MTLS{Callers: slices.Compact(slices.Sorted(slices.Values(r.GetCallers()))), Redirect: map[uint16]uint16{}}
	if len(policy.Callers) > access.MaxCallers {
		return nil, apierror.Invalid("expected at most %d callers, found %d; allow whole namespaces as NAMESPACE/*",
			access.MaxCallers, len(policy.Callers))
	}
	for _, caller := range policy.Callers {
		if err := catalog.ValidateCaller(caller); err != nil {
			return nil, apierror.Invalid("%v", err)
		}
		if _, own := catalog.SPIFFEID(trustDomain, caller); !own {
			return nil, apierror.Invalid("caller %s: expected an identity in the trust domain %s", caller, trustDomain)
		}
	}
	for _, written := range r.GetPorts() {
		p, err := apierror.FindPort(service, written)
		if err != nil {
			return nil, err
		}
		policy.Ports = append(policy.Ports, p.Number)
	}
	policy.Ports = slices.Compact(slices.Sorted(slices.Values(policy.Ports)))
	if !slices.ContainsFunc(service.Ports, policy.Covers) {
		return nil, apierror.Invalid("expected a service with a TCP port, found none in %s", service.Name)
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
	from, err := apierror.FindPort(service, plain)
	if n, notNumber := strconv.ParseUint(plain, 10, 16); notNumber == nil && n > 0 {
		from = catalog.Port{Protocol: catalog.TCP, Number: uint16(n)}
		err = nil
	}
	if err != nil {
		return err
	}
	to, err := apierror.FindPort(service, secure)
	if err != nil {
		return err
	}
	if policy.Covers(from) || !policy.Covers(to) {
		return apierror.Invalid("redirect %s=%s must lead from a plaintext port to an mTLS port; pass --port %s", plain, secure, secure)
	}
	for _, b := range service.Backends {
		_, before := b.Set.Exposes(from)
		if _, after := b.Set.Exposes(to); before && !after {
			return apierror.Unmet("NOT_OFFERED", "expected port %s in every cluster that exports port %s of %s, found none in %s; "+
				"export it there first", secure, plain, service.Name, b.Set.Cluster)
		}
	}
	policy.Redirect[from.Number] = to.Number
	return nil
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

func (s *Policies) mtlsInfo(o *catalog.Object) *pb.MTLSInfo {
	out := s.describeMTLS(o.Name, catalog.ReadMTLS(o))
	out.Meta = objectapi.MetaOf(o)
	return out
}

func (s *Policies) describeMTLS(written string, policy *catalog.MTLS) *pb.MTLSInfo {
	out := &pb.MTLSInfo{Service: written, Callers: policy.Callers, Redirect: map[uint32]uint32{}}
	out.Ports = lists.Map(policy.Ports, func(p uint16) uint32 { return uint32(p) })
	for from, to := range policy.Redirect {
		out.Redirect[uint32(from)] = uint32(to)
	}
	name, _ := catalog.ParseServiceName(written) // an invalid name matches no service
	if service := s.Catalog.Service(name); service != nil {
		out.Lacking = policy.Lacking(service, s.TrustDomain)
	}
	return out
}

// mtlsService returns an exported service, or else a Service of this replica's cluster.
func (s *Policies) mtlsService(written string) (*catalog.Service, error) {
	service, err := apierror.FindService(s.Catalog, written)
	name, invalidName := catalog.ParseServiceName(written)
	directory := s.Sidecars.Directory()
	if err == nil || invalidName != nil || directory == nil {
		return service, err
	}
	if !directory.Ready() {
		return nil, ErrPodsNotListed
	}
	local := directory.Service(name, "")
	if local == nil && len(s.Catalog.RefusalsOf(name)) > 0 {
		return nil, err
	}
	if local == nil {
		known := apierror.ServiceNames(s.Catalog)
		for _, unexported := range sidecar.GovernableServices(directory, nil, name.Namespace) {
			known = append(known, unexported.Name.String())
		}
		return nil, apierror.Missing("service", written, slices.Compact(slices.Sorted(slices.Values(known))))
	}
	anonymous := func(b catalog.Backend) bool { return len(b.Set.Endpoints) > 0 && !b.Set.HasSidecars() }
	if s.Catalog.Conditions().MTLS[written] == nil && slices.ContainsFunc(local.Backends, anonymous) {
		return nil, apierror.Unmet("NOT_OFFERED", "%s is not exported, and none of its pods has a sidecar, so nothing could accept mTLS; "+
			"label namespace %s with federator.dev/inject=enabled, and restart the pods", name, name.Namespace)
	}
	return local, nil
}
