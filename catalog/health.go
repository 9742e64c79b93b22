package catalog

import (
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// HealthLapse is the time after which a gossiped health change expires ("lapses") unless the region's replicated records
	// confirm it. Time in which those records cannot arrive is not counted; see [Catalog.HoldHealth].
	HealthLapse = 30 * time.Second
	// maxOverlay is the number of unconfirmed changes per cluster above which changes of
	// unknown endpoints are dropped.
	maxOverlay = 65536
	// healthRetention is the age at which a change has expired on all replicas, so that no
	// late copy can arrive.
	healthRetention = 10 * HealthLapse
)

// overlay holds the gossiped health changes of one cluster that its region has not confirmed yet.
type overlay struct {
	region    string        // the region that owns the cluster
	confirmed HealthVersion // the region's records include all changes up to this version
	newest    HealthVersion // the highest version that was ever gossiped or confirmed
	changes   map[overlayKey]overlayEntry
	unowned   bool // see [Catalog.UnownedClusters]
	// due is a time before which no change lapses or is dropped. It is zero if none will.
	due time.Time
	// heldAt is when the region's records were last known to be out of date.
	heldAt time.Time
	// digest is nil after a change, until a reader computes it.
	digest atomic.Pointer[HealthDigest]
}

type overlayKey struct {
	service  ServiceName
	endpoint string
}

type overlayEntry struct {
	change   HealthChange
	received time.Time
	// lapsed entries have expired, but are kept to reject late copies.
	lapsed bool
}

func (o *overlay) lookup(s ServiceName, endpoint string) (Health, bool) {
	if o == nil {
		return 0, false
	}
	e, ok := o.changes[overlayKey{s, endpoint}]
	return e.change.Health, ok && !e.lapsed
}

// ApplyHealth overlays gossiped health changes on the known endpoints, and returns the new
// ones for forwarding. It ignores changes of unknown clusters, changes from a future epoch,
// and versions that were already seen or confirmed.
func (c *Catalog) ApplyHealth(d HealthDelta, now time.Time) (fresh []HealthChange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advanceTime(now)
	o := c.overlays[d.Cluster]
	if o == nil {
		return nil
	}
	dirty := newDirty()
	for _, ch := range d.Changes {
		if !c.acceptsChange(o, d.Cluster, ch) {
			continue
		}
		o.changes[overlayKey{ch.Service, ch.Endpoint}] = overlayEntry{change: ch, received: now}
		o.note(ch.Version)
		fresh = append(fresh, ch)
		o.digest.Store(nil)
		o.dueBy(now.Add(HealthLapse))
		c.services.touchSet(SetKey{d.Cluster, ch.Service}, dirty)
	}
	c.rebuildExisting(dirty)
	return fresh
}

// acceptsChange reports whether a change is newer than the known state and fits into the overlay.
// Changes of known endpoints always fit, because the number of endpoints is limited.
func (c *Catalog) acceptsChange(o *overlay, cluster string, ch HealthChange) bool {
	if st := c.records.regions[o.region]; st == nil || ch.Version.Epoch > st.version.Epoch {
		return false
	}
	have, known := o.changes[overlayKey{ch.Service, ch.Endpoint}]
	if ch.Version.Compare(o.confirmed) <= 0 || known && ch.Version.Compare(have.change.Version) <= 0 {
		return false
	}
	return known || len(o.changes) < maxOverlay || c.records.exports(o.region, cluster, ch.Service, ch.Endpoint)
}

func (o *overlay) note(v HealthVersion) {
	if v.Compare(o.newest) > 0 {
		o.newest = v
	}
}

// rebuildExisting rebuilds the dirty services that exist. Gossip can change endpoints, but never create them.
func (c *Catalog) rebuildExisting(d *dirty) {
	for name := range d.services {
		if c.services.served(name) == nil && c.services.published(name) == nil {
			delete(d.services, name)
		}
	}
	c.settle(d)
}

// confirm drops the changes that the region has committed to its records.
func (c *Catalog) confirm(region string, cl *Cluster, d *dirty) {
	o := c.overlays[cl.Name]
	if o == nil {
		o = &overlay{changes: map[overlayKey]overlayEntry{}}
		c.overlays[cl.Name] = o
	}
	o.region, o.confirmed = region, cl.Confirmed
	o.unowned = cl.HealthOwner == "" && cl.HealthTenure > 0
	o.note(cl.Confirmed)
	o.digest.Store(nil)
	before := len(o.changes)
	for k, e := range o.changes {
		if e.change.Version.Compare(cl.Confirmed) <= 0 {
			delete(o.changes, k)
			c.services.touchSet(SetKey{cl.Name, k.service}, d)
		}
	}
	if before > smallMap && len(o.changes) <= before/2 { // at least half of a large map was deleted
		o.changes = maps.Collect(maps.All(o.changes)) // a map never shrinks by itself
	}
}

func (c *Catalog) dropOverlay(cluster string, d *dirty) {
	if o := c.overlays[cluster]; o != nil {
		for k := range o.changes {
			c.services.touchSet(SetKey{cluster, k.service}, d)
		}
	}
	delete(c.overlays, cluster)
}

// HoldHealth restarts the expiry timers of the gossiped health changes of regions whose replication streams are stalled.
// Such a stream cannot confirm a change. If the change expired for that reason, a failed endpoint would get traffic again.
func (c *Catalog) HoldHealth(regions []string, now time.Time) {
	if len(regions) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range c.overlays {
		if slices.Contains(regions, o.region) {
			o.heldAt = now
		}
	}
}

// lapse expires the changes that were not confirmed in time.
//
// Gossip is only a shortcut, and the region's records are authoritative. A change that the records never confirm, for example
// because its owner crashed before committing it, must therefore stop taking effect. Its age is counted from heldAt if that is
// later, because records that cannot arrive prove nothing. An expired change is marked as lapsed and kept until healthRetention.
// If it were deleted at once, a copy that another replica still gossips would look new and take effect again.
func (c *Catalog) lapse(cluster string, o *overlay, now time.Time, d *dirty) {
	o.due = time.Time{}
	for k, e := range o.changes {
		if !e.lapsed && o.heldAt.After(e.received) {
			e.received = o.heldAt
		}
		switch age := now.Sub(e.received); {
		case age >= HealthLapse && !e.lapsed:
			e.lapsed = true
			o.changes[k] = e
			o.digest.Store(nil)
			c.services.touchSet(SetKey{cluster, k.service}, d)
		case age >= healthRetention:
			delete(o.changes, k)
			continue
		}
		if e.lapsed {
			o.dueBy(e.received.Add(healthRetention))
		} else {
			o.dueBy(e.received.Add(HealthLapse))
		}
	}
}

func (o *overlay) dueBy(t time.Time) {
	if o.due.IsZero() || t.Before(o.due) {
		o.due = t
	}
}

// Advance sets the catalog's time, which expires unconfirmed health changes, evacuations, maintenance and breakers.
// Call it a few times per second.
func (c *Catalog) Advance(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advanceTime(now)
	dirty := newDirty()
	for cluster, o := range c.overlays {
		if !o.due.IsZero() && !now.Before(o.due) {
			c.lapse(cluster, o, now, dirty)
		}
	}
	c.composer.breakers.expire(now, c.wall(), dirty.services)
	c.rebuildExisting(dirty)
}

// PendingHealth returns the changes of a cluster that are neither confirmed nor expired, oldest version first.
func (c *Catalog) PendingHealth(cluster string) []HealthChange {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.pending(cluster)
}

func (c *Catalog) pending(cluster string) []HealthChange {
	o := c.overlays[cluster]
	if o == nil {
		return nil
	}
	var out []HealthChange
	for _, e := range o.changes {
		if !e.lapsed {
			out = append(out, e.change)
		}
	}
	slices.SortFunc(out, func(a, b HealthChange) int { return a.Version.Compare(b.Version) })
	return out
}

// PendingCount returns how many changes of a cluster are unconfirmed, including expired ones.
func (c *Catalog) PendingCount(cluster string) int {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if o := c.overlays[cluster]; o != nil {
		return len(o.changes)
	}
	return 0
}

// NewestHealth returns the highest version of a cluster's health that this replica has seen.
func (c *Catalog) NewestHealth(cluster string) HealthVersion {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if o := c.overlays[cluster]; o != nil {
		return o.newest
	}
	return HealthVersion{}
}

// HealthDigest summarizes a cluster's unconfirmed health changes. Replicas with equal digests
// know the same changes.
type HealthDigest struct {
	Cluster   string        `json:"cluster"`
	Confirmed HealthVersion `json:"confirmed"`
	Highest   HealthVersion `json:"highest"`
	// Hash is a hash of the pending changes, or 0 if there are none.
	Hash uint64 `json:"hash"`
}

// HealthDigests returns a digest for every known cluster, ordered by name.
func (c *Catalog) HealthDigests() []HealthDigest {
	c.mu.RLock()
	defer c.mu.RUnlock()
	out := make([]HealthDigest, 0, len(c.overlays))
	for _, name := range slices.Sorted(maps.Keys(c.overlays)) {
		out = append(out, *c.healthDigest(name))
	}
	return out
}

// healthDigest returns the digest of a known cluster. The read lock is enough.
func (c *Catalog) healthDigest(cluster string) *HealthDigest {
	o := c.overlays[cluster]
	if d := o.digest.Load(); d != nil {
		return d
	}
	d := &HealthDigest{Cluster: cluster, Confirmed: o.confirmed, Highest: o.confirmed}
	if pending := c.pending(cluster); len(pending) > 0 {
		d.Highest, d.Hash = pending[len(pending)-1].Version, hashChanges(pending)
	}
	o.digest.Store(d)
	return d
}

func hashChanges(changes []HealthChange) uint64 {
	h := fnv.New64a()
	for _, ch := range changes {
		h.Write([]byte(strings.Join([]string{ch.Service.String(), ch.Endpoint, ch.Health.String(), ch.Version.String()}, "\x00")))
		h.Write([]byte{0xff})
	}
	return h.Sum64()
}
