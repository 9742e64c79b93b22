package federation

import (
	"context"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/feature/apierror"
	"github.com/federator/federator/internal/signals/taprelay"
)

// taps serves "federator tap". meta names the caller for the audit log.
func (r *Replica) taps(meta func(context.Context) state.Meta) feature.Feature {
	audit := func(ctx context.Context, target, detail string) error {
		_, err := r.region.Propose(ctx, meta(ctx), &state.Audit{Action: "tap", Target: target, Detail: detail})
		return apierror.Refused(err)
	}
	server := &taprelay.Server{
		Self:     r.info.Replica,
		Replicas: r.members.All,
		Connect:  r.peers.Client,
		Trusts:   r.catalog.Trusts,
		Audit:    audit,
		Local:    r.xds.Taps.Watch,
	}
	return server.Feature()
}
