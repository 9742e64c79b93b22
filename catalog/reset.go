package catalog

import (
	"reflect"
	"time"
)

// Reset replaces everything known of a region with a complete snapshot. A
// snapshot that is not newer than the known state is ignored, see [Snapshot.Replaces].
// Services that the snapshot does not change keep their values, and watches do not report them.
func (c *Catalog) Reset(s Snapshot, now time.Time) error {
	c.verifyAhead(s.Region, s.Records)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advanceTime(now)
	old := c.records.regions[s.Region]
	if old != nil && !s.Replaces(old.version, old.partial) {
		return nil
	}
	if s.Repair {
		c.repairs.Add(1)
	}
	dirty := newDirty() // collects what settle must recompute at the end
	dirty.conditions = true
	dirty.ownership = s.Region == c.records.authority // the authority's records say which region owns each cluster
	dirty.everyObject = dirty.ownership || c.changesAcceptance(&s, old)
	next := newRegionState(s.Version, len(s.Records))
	next.partial = s.Partial
	if old != nil {
		next.localities = old.localities // replace adjusts these counts only for the records that change
	}
	c.records.regions[s.Region] = next
	for i := range s.Records {
		r, k := &s.Records[i], s.Records[i].Key()
		before := old.take(k) // removes the record from old
		if before != nil && old.version.Epoch == s.Version.Epoch && c.unchanged(s.Region, before, r) {
			next.put(k, before)
		} else {
			c.replace(s.Region, k, before, new(*r), dirty) // a copy, so that the snapshot can be freed
		}
	}
	if old != nil {
		for k, r := range old.records { // what is left in old is missing from the snapshot
			c.replace(s.Region, k, r, nil, dirty)
		}
	}
	c.settle(dirty)
	return nil
}

// Repairs counts the snapshots with [Snapshot.Repair], which can change records without changing a version.
func (c *Catalog) Repairs() uint64 { return c.repairs.Load() }

// changesAcceptance reports whether a snapshot can change which objects are accepted, even without
// changing a record. Removals depend on a region's epoch, and the local region
// trusts no other until its own state is known.
func (c *Catalog) changesAcceptance(s *Snapshot, old *regionState) bool {
	if old != nil {
		return old.version.Epoch != s.Version.Epoch
	}
	entry := c.records.registered(s.Region)
	registryDisagrees := entry != nil && (entry.Removed || entry.Epoch != s.Version.Epoch)
	return s.Region == c.region || registryDisagrees
}

// unchanged reports whether the known record can be kept in place of the snapshot's. For the local region, the pointers must be
// equal and not just the values, so that the catalog keeps sharing their memory with the Raft state.
func (c *Catalog) unchanged(region string, known, next *Record) bool {
	// A cluster may have moved to this region, so its record and its unused sets are applied again even if they are equal.
	isUnusedSet := known.Set != nil && c.services.accepted(region, known.Set.SetKey) == nil
	if known.Cluster != nil || isUnusedSet {
		return false
	}
	return *known == *next || region != c.region && reflect.DeepEqual(known, next)
}
