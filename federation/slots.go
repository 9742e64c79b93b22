package federation

import (
	"context"

	"github.com/federator/federator/federation/state"
)

// enableSlots gives the region's endpoints their slots once the federation has a second network. That
// also puts the protocol of networks in force, so that the region admits no older release.
func (r *Replica) enableSlots(ctx context.Context) error {
	if !r.catalog.Conditions().Topology.Separate() || r.region.About().Slots {
		return nil
	}
	return r.region.Write(ctx, &state.EnableSlots{})
}
