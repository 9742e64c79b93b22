package state

import (
	"maps"
	"slices"

	"github.com/federator/federator/federation/catalog"
)

// tombstoneCandidates returns, in order, the keys of the stored objects that are tombstones or
// that this command writes.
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
