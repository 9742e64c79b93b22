package rotator

import (
	"context"
	"time"

	"github.com/federator/federator/internal/wait"
)

// FollowSecrets unseals the region's secrets when they change, and saves sealed copies for the next start.
func (r *Rotator) FollowSecrets(ctx context.Context) error {
	select { // the first replica of a region must write its secrets first
	case <-ctx.Done():
		return nil
	case <-r.Founded:
	}
	warned := map[string]time.Time{}
	warn := func(message string, err error) { // avoids repeating the warning at every poll
		if now := time.Now(); now.Sub(warned[message]) > time.Minute {
			warned[message] = now
			r.Log.Error(message, "error", err)
		}
	}
	changed, unsubscribe := r.Region.Subscribe()
	defer unsubscribe()
	for first := true; first || wait.PollIf(ctx, changed, Tick); first = false {
		secrets := r.Region.Secrets()
		if err := r.Keystore.Refresh(secrets); err != nil {
			warn("a secret of the region could not be unsealed", err)
		}
		if err := r.Keystore.Save(); err != nil {
			warn("a secret of the region was unsealed, but could not be saved for the next start", err)
		}
		// Apply the trust list and the rotation plan from Raft.
		r.Certs.LearnAgreed()
		self, plan := r.Members.Self.Region, r.Certs.Plan()
		if plan.Version > 0 && plan.Authority != self && !plan.HandsOverFrom(self) { // version 0 means no plan yet
			if err := r.Keystore.DropRoot(); err != nil {
				warn("the root of a former authority region could not be deleted", err)
			}
		}
	}
	return nil
}
