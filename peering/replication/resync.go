package replication

import (
	"reflect"

	"github.com/federator/federator/catalog"
)

// resync is a faster [Tee.Reset] for a newly received snapshot, most of whose records are usually unchanged. It reuses the
// objects already in memory for those, and writes only the changed records to the disk cache.
func (t *Tee) resync(s catalog.Snapshot) error {
	held, ok := t.View.Snapshot(s.Region)
	// Fall back to a full Reset unless the snapshot is newer than the held copy, and both can be trusted. A Partial one came through an
	// older release and may lack fields, and a Repair means that the held copy is wrong.
	if !ok || held.Partial || s.Partial || s.Repair || !s.Replaces(held.Version, held.Partial) {
		return t.Reset(s)
	}
	changed := reuseRecords(held.Records, s.Records)
	if err := t.View.Reset(s, t.Now()); err != nil {
		return err
	}
	if t.Feed != nil {
		t.Feed.Replaced(s.Region, s.Version) // the recent deltas do not lead to this version
	}
	if t.Cache != nil && !t.Cache.advance(s.Region, held.Version, &change{version: s.Version, records: changed}) {
		t.Cache.Reset(s) // the cache does not hold the copy against which the changes were computed
	}
	return nil
}

// reuseRecords replaces each received record with the held one if they are equal. It returns the
// records that differ, with nil for those that were deleted.
func reuseRecords(held, received []catalog.Record) map[catalog.RecordKey]*catalog.Record {
	remaining := make(map[catalog.RecordKey]*catalog.Record, len(held))
	for i := range held {
		remaining[held[i].Key()] = &held[i]
	}
	changed := map[catalog.RecordKey]*catalog.Record{}
	for i := range received {
		r, key := &received[i], received[i].Key()
		if before := remaining[key]; reflect.DeepEqual(before, r) {
			*r = *before
		} else {
			changed[key] = r
		}
		delete(remaining, key)
	}
	for key := range remaining {
		changed[key] = nil
	}
	return changed
}

// advance adds a change that leads from one version of a region to any later one. It returns false
// unless the cache has exactly that version, with all fields.
func (c *Cache) advance(region string, from catalog.Version, ch *change) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.versions[region] != from || c.partial[region] {
		return false
	}
	c.add(region, ch)
	return true
}
