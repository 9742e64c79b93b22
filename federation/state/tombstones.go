package state

import (
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
)

// Release 0.8 and earlier dropped a tombstone once every region had acknowledged it, and replaced a restored region's objects by
// those of the other regions. No command of this release asks for either. This file lets their logs be replayed with the same result.

// tombstoneGrace is how long a fully acknowledged tombstone stays published, so that every
// region learns that all have acknowledged it.
const tombstoneGrace = time.Minute

// acknowledge returns the tombstone that the region holds after seeing the newer tombstone o, and whether that is a change. old may be
// nil. A tombstone that all regions have acknowledged is not stored again after it was dropped, unless its sender still waits.
func (s *State) acknowledge(old *catalog.Object, o catalog.Object, regions []string) (catalog.Object, bool) {
	switch {
	case old == nil && allAcknowledged(o.Acks, regions):
		return catalog.Object{}, false
	case old == nil && s.tombstoneDropped(o):
		o.Acks = sortedUnion(o.Acks, regions, []string{s.about.Region})
		return o, len(regions) > 0
	}
	o.Acks = sortedUnion(o.Acks, []string{s.about.Region})
	return o, true
}

// addAcks adds acknowledgements to old if it is a tombstone, and reports whether any was new.
func addAcks(old catalog.Object, acks []string) (catalog.Object, bool) {
	union := sortedUnion(old.Acks, acks)
	if !old.Deleted || len(union) == len(old.Acks) {
		return old, false
	}
	old.Acks = union
	return old, true
}

// dropTombstones drops the tombstones that all regions have acknowledged for a while.
func (c *change) dropTombstones(regions []string) []catalog.ObjectKey {
	var dropped []catalog.ObjectKey
	for _, candidate := range c.tombstoneCandidates() {
		r, ok := c.get(candidate)
		if !ok || !r.Object.Deleted {
			continue
		}
		o, key := r.Object, r.Object.ObjectKey
		since, inGrace := c.allAckedAt[key]
		if !allAcknowledged(o.Acks, regions) {
			if inGrace && len(regions) > 0 { // a new region has not acknowledged yet, so cancel the grace period
				c.onCommit(func() { delete(c.allAckedAt, key) })
			}
			continue
		}
		if !inGrace || c.writes[objectKey(key)] != nil { // the grace period starts now, or restarts if this command rewrote the tombstone
			c.onCommit(func() { c.allAckedAt[key] = c.meta.Time })
			continue
		}
		if c.meta.Time.Sub(since) < tombstoneGrace {
			continue
		}
		c.drop(objectKey(key))
		dropped = append(dropped, key)
		c.onCommit(func() {
			delete(c.allAckedAt, key)
			delete(c.history, key)
			c.droppedTombstones.remove(key) // so that put makes it the newest entry, which is evicted last
			c.droppedTombstones.put(key, o.Version)
		})
	}
	return dropped
}

// tombstoneCandidates returns the sorted keys that [change.dropTombstones] must examine, to spare it a scan of all objects: those
// of the tombstones (markers of deleted objects), and of the stored objects that this command overwrites, and so may delete.
func (c *change) tombstoneCandidates() []catalog.RecordKey {
	keys := slices.Collect(maps.Keys(c.tombstones))
	for key := range c.writes {
		if _, stored := c.records[catalog.RecordObject][key]; stored {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func (c *change) keepOnly(listed []catalog.Object) {
	keys := make(map[catalog.ObjectKey]bool, len(listed))
	for _, o := range listed {
		keys[o.ObjectKey] = true
	}
	for _, o := range c.Objects() {
		if !keys[o.ObjectKey] {
			c.drop(objectKey(o.ObjectKey))
			c.onCommit(func() { delete(c.allAckedAt, o.ObjectKey) })
		}
	}
}

// allAcknowledged reports whether every region has acknowledged. It is false for an empty list of
// regions, which means that they are unknown.
func allAcknowledged(acks, regions []string) bool {
	for _, r := range regions {
		if !slices.Contains(acks, r) {
			return false
		}
	}
	return len(regions) > 0
}

// sortedUnion returns the union of the lists, ordered; nil when empty.
func sortedUnion(lists ...[]string) []string {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}
