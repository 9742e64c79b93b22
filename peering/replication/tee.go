package replication

import (
	"errors"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
)

// View is the merged catalog that receives the imports. catalog.Catalog implements it.
type View interface {
	State
	Reset(s catalog.Snapshot, now time.Time) error
	Apply(d catalog.Delta, now time.Time) error
	Forget(region string)
	Partial(region string) bool
}

// Tee passes the records of other regions to three stores, in this order: the catalog that clients read
// (View), the recent changes that are relayed to other local replicas (Feed), and the copy on disk (Cache).
type Tee struct {
	View  View
	Feed  *Feed  // may be nil
	Cache *Cache // may be nil
	Now   func() time.Time
}

// Restore fills the view with what the cache held when it was opened, and returns the number of regions. Call it before the
// replica serves clients.
func (t *Tee) Restore() (int, error) {
	if t.Cache == nil {
		return 0, nil
	}
	all := t.Cache.Load()
	// The local region comes first. It stores every object, so that no signature of a forwarded copy has to be verified.
	if i := slices.IndexFunc(all, func(s catalog.Snapshot) bool { return t.Feed != nil && s.Region == t.Feed.Local }); i > 0 {
		all[0], all[i] = all[i], all[0]
	}
	var errs []error
	for _, s := range all {
		errs = append(errs, t.Reset(s))
	}
	return len(all), errors.Join(errs...)
}

// Version returns the stored version of a region, or zero.
func (t *Tee) Version(region string) catalog.Version { return t.View.Version(region) }

// Partial reports whether the stored records lack fields; see [catalog.Snapshot.Partial].
func (t *Tee) Partial(region string) bool { return t.View.Partial(region) }

// Reset replaces the state of a region if the snapshot is newer; see [catalog.Snapshot.Replaces].
func (t *Tee) Reset(s catalog.Snapshot) error {
	if err := t.View.Reset(s, t.Now()); err != nil {
		return err
	}
	if t.Feed != nil {
		t.Feed.Replaced(s.Region, s.Version)
		if s.Repair {
			t.Feed.rewritten(s.Region) // a repair of a wrong copy may keep the version, and Replaced then does nothing
		}
	}
	if t.Cache != nil {
		t.Cache.Reset(s)
	}
	return nil
}

// Apply applies one delta. It ignores a delta that was already applied, and returns catalog.ErrGap if the previous one is missing.
func (t *Tee) Apply(d catalog.Delta) error {
	if err := t.View.Apply(d, t.Now()); err != nil {
		return err
	}
	if t.Feed != nil {
		t.Feed.Publish(d)
	}
	if t.Cache != nil && t.Cache.Apply(d) != nil {
		t.refill(d.Region)
	}
	return nil
}

// refill rewrites a region in the cache after the cache has missed a change.
func (t *Tee) refill(region string) {
	if s, ok := t.View.Snapshot(region); ok {
		t.Cache.Reset(s)
	}
}

// Forget removes a region from the view, the feed and the cache.
func (t *Tee) Forget(region string) {
	t.View.Forget(region)
	if t.Feed != nil {
		t.Feed.Forget(region)
	}
	if t.Cache != nil {
		t.Cache.Forget(region)
	}
}
