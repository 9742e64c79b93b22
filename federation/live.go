package federation

import (
	"context"

	"github.com/federator/federator/federation/operator"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/ui/live"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/rpc"
)

// openLive serves the streams behind the web page.
func (r *Replica) openLive(operators *operator.Server, access *rpc.Access) {
	c := live.Config{
		Catalog: r.catalog, Operator: operators, TrustDomain: r.info.TrustDomain,
		Ramp: operators.Ramp, RequireRole: access.RequireRole, StaleReason: r.region.StaleReason,
		Zone: r.cfg.Zone, Health: r.health, Ingress: r.ingress.Store, External: r.external, Plaintext: r.load.PlaintextCalls,
		PlaintextCallers: r.plaintextSurveyor().Callers,
		XDSServers: func(ctx context.Context) []*pb.XDSServer {
			return r.xds.RegionStatus(ctx, &pb.XDSStatusRequest{Clients: true})
		},
	}
	if r.kube != nil && r.cfg.Kubernetes.Sidecars.Enabled {
		c.Pods = r.kube.Local.Catalog
	}
	r.live = live.New(c)
	livepb.RegisterLiveServer(r.servers.Main, r.live)
}
