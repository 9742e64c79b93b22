package catalog

import "slices"

// repeatsWinner reports whether next, the holder region's new copy of an object, only repeats the version in effect (the winner).
// Every region forwards every write, so a replica would otherwise rebuild its conditions and wake all watchers once for each
// region. old is the copy that next replaces. Either may be nil.
//
// The local region's copy is never skipped, because the leader's tasks watch for its arrival. Nor is the copy of the region that
// wrote the object, because that copy makes the version valid even without a signature.
func (a *acceptedObjects) repeatsWinner(holder string, old, next *Record) bool {
	if next == nil || holder == a.records.region || holder == next.Object.Version.Region {
		return false
	}
	winner := a.objects.find(next.Object.ObjectKey)
	if winner == nil || winner.Version != next.Object.Version {
		return false
	}
	// If the replaced copy was the winner itself, or newer than it, the winner must be chosen again.
	return old == nil || old.Object != winner && old.Object.Version.Compare(winner.Version) <= 0
}

// UnadoptedObjects returns the holder region's objects that the local region has not stored ("adopted") in the same version,
// ordered by key. A tombstone is also returned if its acknowledgements differ. local is the version of the local
// Raft state. If the catalog is not at that version, it cannot tell what is stored, and returns all of the holder's objects.
func (c *Catalog) UnadoptedObjects(holder string, local Version) (objects []Object) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	remote := c.records.regions[holder]
	if remote == nil {
		return nil
	}
	var stored map[RecordKey]*Record
	if own := c.records.regions[c.region]; own != nil && own.version == local {
		stored = own.byKind[RecordObject]
	}
	for k, r := range remote.byKind[RecordObject] {
		adopted := stored[k]
		if adopted == nil || adopted.Object.Version != r.Object.Version || !slices.Equal(adopted.Object.Acks, r.Object.Acks) {
			objects = append(objects, *r.Object)
		}
	}
	slices.SortFunc(objects, func(a, b Object) int { return a.compare(b.ObjectKey) })
	return objects
}
