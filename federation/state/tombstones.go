package state

import (
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
)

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

// Tombstones returns the stored tombstones, and the dropped ones that the region remembers and has not stored a version of since.
// A dropped one has only its key and version. The order is arbitrary.
func (s *State) Tombstones() (stored, dropped []catalog.Object) {
	for key := range s.tombstones {
		stored = append(stored, *s.records[catalog.RecordObject][key].Object)
	}
	for key, version := range s.droppedTombstones.items {
		if s.Object(key) == nil {
			dropped = append(dropped, catalog.Object{ObjectKey: key, Version: version, Deleted: true})
		}
	}
	return stored, dropped
}
