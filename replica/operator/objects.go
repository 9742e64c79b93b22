package operator

import (
	"context"
	"crypto/x509"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/ca/federatedbundles"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/kinds/bundle"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/machine/maintenancerun"
	"github.com/federator/federator/mesh/strictmtls"
	"github.com/federator/federator/replica/corekinds"
	"github.com/federator/federator/replica/policycheck"
	"github.com/federator/federator/replica/preview"
)

// Objects returns the service behind "federator apply", "get" and "delete". requireRole returns an
// error unless the caller has the role.
func (s *Server) Objects(registry kinds.Registry, requireRole func(context.Context, catalog.Role) error) kindspb.ObjectsServer {
	policies := policycheck.Objects{
		TrafficStatuses: func() []traffic.Status { return s.Ingress.TrafficStatuses(s.Catalog) },
		Directory:       s.Sidecars.Directory,
		XDSClients:      s.xdsClients,
	}
	externalServices := objectapi.WithWarnings(func(stored []*catalog.Object, written map[string][]byte) map[string][]string {
		return external.Preview(stored, written, s.Zone)
	})
	return &objectapi.Service{Store: s.store, Kinds: registry, RequireRole: requireRole, Features: []objectapi.Feature{
		corekinds.Objects(),
		s.partners().Objects(),
		s.mtls().Objects(),
		s.drills().Objects(),
		s.Rollouts.Objects(),
		maintenancerun.Objects(),
		{Handlers: map[string]objectapi.Handler{string(external.Kind): {Apply: externalServices}}},
		s.Ingress.Objects(),
		policies.Feature(),
		(&preview.Previewer{Surveyor: s.Sidecars, TrustDomain: s.TrustDomain, XDSClients: s.xdsClients}).Objects(),
	}}
}

func (s *Server) partners() federatedbundles.Partners {
	roots := func() []*x509.Certificate { return s.Trust.Roots() }
	return federatedbundles.Partners{Store: s.store(), Roots: roots, MayCreate: s.credentials().MayCreate}
}

// ApplyServices writes the services of a document to a cluster of this region.
func (s *Server) ApplyServices(ctx context.Context, r *pb.ApplyServicesRequest) (*pb.ApplyServicesResponse, error) {
	return corekinds.Services{Store: s.store()}.Apply(ctx, r)
}

// DeleteService deletes a service that was applied.
func (s *Server) DeleteService(ctx context.Context, r *pb.DeleteServiceRequest) (*pb.DeleteServiceResponse, error) {
	return corekinds.Services{Store: s.store()}.Remove(ctx, r)
}

// ListPolicies lists the policies by name.
func (s *Server) ListPolicies(ctx context.Context, r *pb.ListPoliciesRequest) (*pb.ListPoliciesResponse, error) {
	return corekinds.Policies{Store: s.store()}.List(ctx, r)
}

// GetPolicy returns one policy.
func (s *Server) GetPolicy(ctx context.Context, r *pb.GetPolicyRequest) (*pb.PolicyInfo, error) {
	return corekinds.Policies{Store: s.store()}.Describe(ctx, r)
}

// ApplyPolicy writes a policy, unless it is unchanged.
func (s *Server) ApplyPolicy(ctx context.Context, r *pb.ApplyPolicyRequest) (*pb.ApplyPolicyResponse, error) {
	return corekinds.Policies{Store: s.store()}.Apply(ctx, r)
}

// DeletePolicy deletes a policy. Its services then follow the default policy, or the built-in rules.
func (s *Server) DeletePolicy(ctx context.Context, r *pb.DeletePolicyRequest) (*pb.DeletePolicyResponse, error) {
	return corekinds.Policies{Store: s.store()}.Remove(ctx, r)
}

// ListExportRules lists the export rules by name.
func (s *Server) ListExportRules(ctx context.Context, r *pb.ListExportRulesRequest) (*pb.ListExportRulesResponse, error) {
	return corekinds.ExportRules{Store: s.store()}.List(ctx, r)
}

// GetExportRule returns one export rule.
func (s *Server) GetExportRule(ctx context.Context, r *pb.GetExportRuleRequest) (*pb.ExportRuleInfo, error) {
	return corekinds.ExportRules{Store: s.store()}.Describe(ctx, r)
}

// ApplyExportRules writes export rules, unless they would refuse an existing export.
func (s *Server) ApplyExportRules(ctx context.Context, r *pb.ApplyExportRulesRequest) (*pb.ApplyExportRulesResponse, error) {
	return corekinds.ExportRules{Store: s.store()}.Apply(ctx, r)
}

// DeleteExportRule deletes an export rule, unless an existing export would then be refused.
func (s *Server) DeleteExportRule(ctx context.Context, r *pb.DeleteExportRuleRequest) (*pb.DeleteExportRuleResponse, error) {
	return corekinds.ExportRules{Store: s.store()}.Remove(ctx, r)
}

// CheckExport reports whether the current rules allow a cluster to export a service.
func (s *Server) CheckExport(ctx context.Context, r *pb.CheckExportRequest) (*pb.CheckExportResponse, error) {
	return corekinds.ExportRules{Store: s.store()}.Check(ctx, r)
}

// SetRegionTrust sets the regions whose tokens and operators this region trusts.
func (s *Server) SetRegionTrust(ctx context.Context, r *pb.SetRegionTrustRequest) (*pb.SetRegionTrustResponse, error) {
	return corekinds.RegionTrust{Store: s.store()}.Set(ctx, r)
}

// ListRegionTrust lists which regions each region trusts.
func (s *Server) ListRegionTrust(ctx context.Context, r *pb.ListRegionTrustRequest) (*pb.ListRegionTrustResponse, error) {
	return corekinds.RegionTrust{Store: s.store()}.List(ctx, r)
}

// PutTrustDomain adds or updates a foreign trust domain.
func (s *Server) PutTrustDomain(ctx context.Context, r *pb.PutTrustDomainRequest) (*pb.TrustDomainInfo, error) {
	return s.partners().Put(ctx, r)
}

// ListTrustDomains lists the foreign trust domains.
func (s *Server) ListTrustDomains(ctx context.Context, r *pb.ListTrustDomainsRequest) (*pb.ListTrustDomainsResponse, error) {
	return s.partners().List(ctx, r)
}

// DeleteTrustDomain removes a foreign trust domain's bundle from all workloads.
func (s *Server) DeleteTrustDomain(ctx context.Context, r *pb.DeleteTrustDomainRequest) (*pb.DeleteTrustDomainResponse, error) {
	return &pb.DeleteTrustDomainResponse{}, s.store().Delete(ctx, bundle.KindTrustDomain, r.GetName())
}

// xdsClients asks all replicas of the region for their clients.
func (s *Server) xdsClients(ctx context.Context) []*pb.XDSServer {
	if s.XDS == nil {
		return nil
	}
	return s.XDS.RegionStatus(ctx, &pb.XDSStatusRequest{Clients: true})
}

func (s *Server) mtls() *strictmtls.Policies {
	return &strictmtls.Policies{Store: s.store(), Sidecars: s.Sidecars, XDSClients: s.xdsClients}
}

// RequireMTLS requires mTLS for a service. Every cluster that exports it must list its identities, or have sidecars.
func (s *Server) RequireMTLS(ctx context.Context, r *pb.RequireMTLSRequest) (*pb.MTLSInfo, error) {
	return s.mtls().Require(ctx, r)
}

// ListMTLS lists the services that require mTLS.
func (s *Server) ListMTLS(_ context.Context, r *pb.ListMTLSRequest) (*pb.ListMTLSResponse, error) {
	return s.mtls().List(r)
}

// DeleteMTLS deletes an admin's mTLS policy for a service, and the requirements that remain from
// deleted Kubernetes objects. Nothing else turns mTLS off. It reports the clusters that still require it.
func (s *Server) DeleteMTLS(ctx context.Context, r *pb.DeleteMTLSRequest) (*pb.DeleteMTLSResponse, error) {
	return s.mtls().Delete(ctx, r)
}
