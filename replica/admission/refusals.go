package admission

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/state"
)

// Unauthenticated callers can cause refusals, so these must not displace other entries of the audit trail. At
// this rate a replica needs two months to fill the trail.
const refusalBurst, refusalEvery = 32, 10 * time.Minute

// Refusals writes refused requests for certificates into the audit trail.
type Refusals struct {
	region  *consensus.Region
	limit   *rate.Limiter
	queue   chan refusal
	leftOut atomic.Uint64 // the refusals that were not written since the last entry
}

type refusal struct{ actor, origin, call, reason string }

// NewRefusals returns a Refusals that writes while [Refusals.Run] runs.
func NewRefusals(region *consensus.Region) *Refusals {
	return &Refusals{region: region, limit: rate.NewLimiter(rate.Every(refusalEvery), refusalBurst), queue: make(chan refusal, refusalBurst)}
}

// Note queues a refusal without blocking. Refusals above the rate limit are only counted, in the next entry.
func (r *Refusals) Note(actor, origin, call, reason string) {
	if r.limit.Allow() {
		select {
		case r.queue <- refusal{actor, origin, call, reason}:
			return
		default:
		}
	}
	r.leftOut.Add(1)
}

// Run writes until ctx ends.
func (r *Refusals) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case refused := <-r.queue:
			detail, skipped := fmt.Sprintf("%.512s", refused.reason), r.leftOut.Swap(0)
			if skipped > 0 {
				detail = fmt.Sprintf("(after %d more) %s", skipped, detail)
			}
			entry := &state.Audit{Action: "refuse-certificate", Target: refused.call, Detail: detail}
			if _, err := r.region.Propose(ctx, state.Meta{Actor: refused.actor, From: refused.origin}, entry); err != nil {
				r.leftOut.Add(skipped + 1)
			}
		}
	}
}
