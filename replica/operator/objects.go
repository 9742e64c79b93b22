package operator

import (
	"context"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/machine/maintenancerun"
	"github.com/federator/federator/replica/corekinds"
	"github.com/federator/federator/replica/policycheck"
	"github.com/federator/federator/replica/preview"
)

// Objects returns the service behind "federator apply", "get" and "delete". requireRole returns an
// error unless the caller has the role.
func (s *Server) Objects(registry kinds.Registry, requireRole func(context.Context, catalog.Role) error) *objectapi.Service {
	policies := policycheck.Objects{
		TrafficStatuses: func(paths ...string) []traffic.Status { return s.Ingress.TrafficStatuses(s.Catalog, paths...) },
		Directory:       s.Sidecars.Directory,
		XDSClients:      s.xdsClients,
	}
	externalServices := objectapi.WithWarnings(func(stored []*catalog.Object, written map[string][]byte) map[string][]string {
		return external.Preview(stored, written, s.Zone)
	})
	store := func() *objectapi.Store { return s.Store }
	return &objectapi.Service{Store: store, Kinds: registry, RequireRole: requireRole, Features: []objectapi.Feature{
		corekinds.Objects(),
		s.Partners.Objects(),
		s.mtlsCalls.Objects(),
		drillrun.Objects(),
		s.Rollouts.Objects(),
		maintenancerun.Objects(),
		{Handlers: map[string]objectapi.Handler{string(external.Kind): {Apply: externalServices}}},
		s.Ingress.Objects(),
		policies.Feature(),
		(&preview.Previewer{Surveyor: s.Sidecars, TrustDomain: s.TrustDomain, XDSClients: s.xdsClients}).Objects(),
	}}
}

// xdsClients asks all replicas of the region for their clients.
func (s *Server) xdsClients(ctx context.Context) []*pb.XDSServer {
	return s.XDS.RegionStatus(ctx, &pb.XDSStatusRequest{Clients: true})
}
