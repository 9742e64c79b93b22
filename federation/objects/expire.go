package objects

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// A tombstone is the version that a deletion leaves. While a region stores it, no older copy can take effect there, and the next
// write of the name outranks it. Each region drops it by its own clock, after [catalog.TombstoneLifetime], and asks nobody.

// A copy of a data directory that is older than a tombstone's lifetime can bring the deleted object back.
const (
	// ExpireEvery is how often the leader looks for expired tombstones.
	ExpireEvery = time.Minute
	// recordTombstoneLifetime applies to the records of drills and rollouts, which have new names each time. If an older backup brings
	// such a record back, it has no effect any more, and its region deletes it again.
	recordTombstoneLifetime = 7 * 24 * time.Hour
	// expireAtOnce keeps a command small.
	expireAtOnce = 1000
)

func hasExpired(o *catalog.Object, now time.Time) bool {
	lifetime := catalog.TombstoneLifetime
	switch {
	case o.Kind == catalog.KindSignatureList:
		return true
	case o.Kind == catalog.KindBallot, strings.HasPrefix(string(o.Kind), string(catalog.KindDrill)),
		o.Kind == catalog.KindRolloutRun, o.Kind == catalog.KindRolloutBallot:
		lifetime = recordTombstoneLifetime
	}
	return o.Deleted && now.Sub(time.Unix(0, o.Version.HLC)) > lifetime
}

// Expire drops the expired tombstones, with the history of their objects. The caller must make sure that the clock is right.
func (d *Reconciler) Expire(ctx context.Context) error {
	var objects []*catalog.Object
	d.Region.Read(func(s *state.State) { objects = s.Objects() })
	now := d.Now()
	objects = slices.DeleteFunc(objects, func(o *catalog.Object) bool { return !hasExpired(o, now) })
	if len(objects) == 0 || !d.hasSignedVersions() {
		return nil
	}
	return d.drop(ctx, state.DropObjects{Expired: true}, objects, expireAtOnce)
}
