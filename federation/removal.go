package federation

import (
	"context"
	"time"

	"github.com/federator/federator/internal/wait"
)

// How often an isolated replica checks whether it is still trusted, and how long its links must have been
// down first.
const (
	askTrustEvery = 5 * time.Second
	askTrustAfter = 5 * time.Second
)

// followRemoval detects that the local region was removed, or that key rotations skipped this replica. In
// both cases other replicas reject its certificate, so it fetches the signed trust list, which requires no
// authentication. A removed region forgets the other regions, and serves only its own clients until it joins
// again.
func (r *Replica) followRemoval(ctx context.Context) error {
	removed := false
	for wait.Poll(ctx, askTrustEvery) {
		if _, led := r.region.Leader(); !led {
			r.certs.AskTrust(ctx, r.info.Replica.Region)
		}
		for _, link := range r.importer.Status() {
			if !link.Synced && time.Since(link.LastEvent) > askTrustAfter && !r.certs.IsRevoked() {
				r.certs.AskTrust(ctx, link.Region)
			}
		}
		if is := r.certs.IsRevoked(); is && !removed {
			removed = true
			r.log.Error("this region was removed from the federation and serves only its own clients; to rejoin, empty the data directories and join with a new token")
			for _, region := range r.members.Others() {
				r.tee.Forget(region)
			}
		}
	}
	return nil
}
