package federation

import (
	"github.com/federator/federator/federation/internal/live"
	"github.com/federator/federator/federation/operator"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/peering/rpc"
)

// openLive serves the streams behind the web page.
func (r *Replica) openLive(operators *operator.Server, access *rpc.Access) {
	r.live = live.New(live.Config{
		Catalog: r.catalog, Operator: operators, TrustDomain: r.info.TrustDomain,
		Ramp: operators.Ramp, RequireRole: access.RequireRole, StaleReason: r.region.StaleReason,
	})
	livepb.RegisterLiveServer(r.servers.Main, r.live)
}
