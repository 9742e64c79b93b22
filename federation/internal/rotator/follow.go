package rotation

import (
	"context"
	"time"

	"github.com/federator/federator/federation/internal/datadir"
	"github.com/federator/federator/federation/internal/keystore"
)

// FollowSecrets unseals what changes among the region's secrets, and keeps the
// gossip keys at hand for the next start.
func (r *Rotation) FollowSecrets(ctx context.Context) error {
	select { // a founder's own secrets are written first
	case <-ctx.Done():
		return nil
	case <-r.Founded:
	}
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	saved := uint64(0)
	warned := map[string]time.Time{}
	warn := func(message string, err error) { // not five times a second
		if now := time.Now(); now.Sub(warned[message]) > time.Minute {
			warned[message] = now
			r.Log.Error(message, "error", err)
		}
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		secrets := r.Region.Secrets()
		if err := r.Keystore.Refresh(secrets); err != nil {
			warn("a secret of the region could not be unsealed", err)
		}
		if err := r.Keystore.Save(); err != nil {
			warn("the region's certificate authority is open, and could not be saved for the next start", err)
		}
		for _, s := range secrets {
			if s.Name == keystore.SecretKeyring && s.Generation != saved && r.Keystore.Locked(s.Name) == nil {
				if err := datadir.WriteFile(r.Dir.SealedRing(), s.Blob); err != nil {
					warn("the gossip keys could not be saved", err)
					continue
				}
				saved = s.Generation
			}
		}
	}
}
