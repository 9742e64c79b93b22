package catalog

import "slices"

// noteCopy marks what the holder region's new copy of an object affects. old is the copy that next replaces. Either may be nil.
//
// Every region forwards every write, and then its signature. A replica must not rebuild its conditions and wake all watchers for each
// of those copies, so it skips the ones that only repeat the version in effect (the winner). The first copies of the writer and of the
// local region are not skipped, because they make a version valid even without a signature.
func (a *acceptedObjects) noteCopy(holder string, key RecordKey, old, next *Record, d *dirty) {
	if next == nil {
		d.objects[old.Object.ObjectKey] = struct{}{}
		return
	}
	o := next.Object
	winner := a.objects.find(o.ObjectKey)
	repeatsWinner := o.SameWrite(winner) && o.Unconfirmed == winner.Unconfirmed
	switch {
	case !repeatsWinner:
	case old != nil && o.SameWrite(old.Object) && o.Unconfirmed == old.Object.Unconfirmed: // only the signature has changed
		// The leader's tasks wait for a signature that the local region lacks.
		stored := a.records.regions[a.records.region].record(key)
		d.signatures = d.signatures || holder == a.records.region || stored == nil || !stored.Object.Signature.Equal(o.Signature)
		if a.needsNoSignature(holder, o) || old.Object != winner {
			return
		}
	case holder != a.records.region && holder != o.Version.Region && (old == nil || winner.newer(old.Object)):
		return
	}
	d.objects[o.ObjectKey] = struct{}{}
}

// UnadoptedObjects returns the holder region's objects that the local region has not stored ("adopted") in the same version and with
// the same signature, ordered by key. local is the version of the local Raft state. If the catalog is not at that version, it cannot
// tell what is stored, and returns all of the holder's objects.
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
		if adopted == nil || adopted.Object.Version != r.Object.Version || !adopted.Object.Signature.Equal(r.Object.Signature) {
			objects = append(objects, *r.Object)
		}
	}
	slices.SortFunc(objects, func(a, b Object) int { return a.compare(b.ObjectKey) })
	return objects
}
