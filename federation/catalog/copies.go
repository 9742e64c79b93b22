package catalog

import "slices"

// repeatsWinner reports whether a region's new copy of an object only repeats the version that is in
// effect. Every region forwards every write, so a replica would otherwise rebuild its conditions, and
// wake all watchers, once for each region. old is the copy that next replaces. Either may be nil.
//
// Two copies never count as repetitions: the local region's, because the leader's tasks watch for its arrival, and the writer's own,
// because it makes the version valid even without a signature.
func (a *acceptedObjects) repeatsWinner(holder string, old, next *Record) bool {
	if next == nil || holder == a.records.region || holder == next.Object.Version.Region {
		return false
	}
	winner := a.objects.find(next.Object.ObjectKey)
	if winner == nil || winner.Version != next.Object.Version {
		return false
	}
	return old == nil || old.Object != winner && old.Object.Version.Compare(winner.Version) <= 0
}

// UnadoptedObjects returns a region's copies of objects, ordered by key, without those that the local region
// stores in the same version. Tombstones stay, because they may bring acknowledgements. local is the version
// of the local region's Raft state. If the catalog has another one, it leaves out nothing.
func (c *Catalog) UnadoptedObjects(holder string, local Version) (objects []Object) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	theirs := c.records.regions[holder]
	if theirs == nil {
		return nil
	}
	var stored map[RecordKey]*Record
	if own := c.records.regions[c.region]; own != nil && own.version == local {
		stored = own.facts[RecordObject]
	}
	for k, r := range theirs.facts[RecordObject] {
		if same := stored[k]; same == nil || same.Object.Version != r.Object.Version || r.Object.Deleted {
			objects = append(objects, *r.Object)
		}
	}
	slices.SortFunc(objects, func(a, b Object) int { return a.compare(b.ObjectKey) })
	return objects
}
