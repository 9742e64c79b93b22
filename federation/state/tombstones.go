package state

import (
	"maps"
	"slices"

	"github.com/federator/federator/federation/catalog"
)

// tombstoneCandidates returns the sorted keys of the objects that may be tombstones (markers of deleted objects) after this command:
// the existing tombstones, and the stored objects that the command overwrites.
func (c *change) tombstoneCandidates() []catalog.RecordKey {
	keys := slices.Collect(maps.Keys(c.tombstones))
	for key := range c.writes {
		if _, stored := c.facts[catalog.RecordObject][key]; stored {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
