package operator

import (
	"context"
	"crypto/x509"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/federation/ca/federatedbundles"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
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
	return &objectapi.Service{Store: s.Store, Kinds: registry, RequireRole: requireRole, Features: []objectapi.Feature{
		corekinds.Objects(),
		s.partners().Objects(),
		s.mtls().Objects(),
		drillrun.Objects(),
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
	return federatedbundles.Partners{Store: s.Store(), Roots: roots, MayCreate: s.credentials().MayCreate}
}

// CheckExport reports whether the current rules allow a cluster to export a service.
func (s *Server) CheckExport(ctx context.Context, r *pb.CheckExportRequest) (*pb.CheckExportResponse, error) {
	return corekinds.ExportRules{Store: s.Store()}.Check(ctx, r)
}

// SetRegionTrust sets the regions whose tokens and operators this region trusts.
func (s *Server) SetRegionTrust(ctx context.Context, r *pb.SetRegionTrustRequest) (*pb.SetRegionTrustResponse, error) {
	return corekinds.RegionTrust{Store: s.Store()}.Set(ctx, r)
}

// ListRegionTrust lists which regions each region trusts.
func (s *Server) ListRegionTrust(ctx context.Context, r *pb.ListRegionTrustRequest) (*pb.ListRegionTrustResponse, error) {
	return corekinds.RegionTrust{Store: s.Store()}.List(ctx, r)
}

// PutTrustDomain adds or updates a foreign trust domain.
func (s *Server) PutTrustDomain(ctx context.Context, r *pb.PutTrustDomainRequest) (*pb.TrustDomainInfo, error) {
	return s.partners().Put(ctx, r)
}

// ListTrustDomains lists the foreign trust domains.
func (s *Server) ListTrustDomains(ctx context.Context, r *pb.ListTrustDomainsRequest) (*pb.ListTrustDomainsResponse, error) {
	return s.partners().List(ctx, r)
}

// xdsClients asks all replicas of the region for their clients.
func (s *Server) xdsClients(ctx context.Context) []*pb.XDSServer {
	if s.XDS == nil {
		return nil
	}
	return s.XDS.RegionStatus(ctx, &pb.XDSStatusRequest{Clients: true})
}

func (s *Server) mtls() *strictmtls.Policies {
	return &strictmtls.Policies{Store: s.Store(), Sidecars: s.Sidecars, XDSClients: s.xdsClients}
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
