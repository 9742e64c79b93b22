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

// noteUnsettled keeps the set of the objects about which the regions do not agree: another region has a copy that the local region
// lacks, or the local copy may have to be dropped. Once a write has spread, its object leaves the set again. So the leader, which
// looks for such objects after every write, need not compare all of them.
func (a *acceptedObjects) noteUnsettled(d *dirty) {
	if len(a.unsettled) == 0 && len(d.copies) > 0 {
		a.unsettled = map[ObjectKey]struct{}{} // a loop over the old map would take as long as when it was largest
	}
	for k := range d.copies {
		own := a.records.regions[a.records.region].object(k)
		isUnsettled := own != nil && (own.newer(a.find(k)) || a.awaitsItsWriter(own))
		for _, st := range a.records.regions {
			o := st.object(k)
			isUnsettled = isUnsettled || o != nil && !o.isStoredAs(own)
		}
		if isUnsettled {
			a.unsettled[k] = struct{}{}
		} else {
			delete(a.unsettled, k)
		}
	}
}

// object returns a region's copy of an object, or nil. st may be nil.
func (st *regionState) object(k ObjectKey) *Object {
	if r := st.record(key(RecordObject, k.String())); r != nil {
		return r.Object
	}
	return nil
}

// isStoredAs reports whether a local copy, which may be nil, has the version and the signature of o.
func (o *Object) isStoredAs(local *Object) bool {
	return local != nil && local.Version == o.Version && local.Signature.Equal(o.Signature)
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
	if own := c.records.regions[c.region]; own != nil && own.version == local {
		for k := range c.objects.unsettled {
			if o := remote.object(k); o != nil && !o.isStoredAs(own.object(k)) {
				objects = append(objects, *o)
			}
		}
	} else {
		for _, r := range remote.byKind[RecordObject] {
			objects = append(objects, *r.Object)
		}
	}
	slices.SortFunc(objects, func(a, b Object) int { return a.Compare(b.ObjectKey) })
	return objects
}

// RejectedOwn returns the local region's copies that are newer than the version in effect, ordered by key.
func (c *Catalog) RejectedOwn() (rejected []*Object) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for k := range c.objects.unsettled {
		if o := c.records.regions[c.region].object(k); o != nil && o.newer(c.objects.find(k)) {
			rejected = append(rejected, o)
		}
	}
	slices.SortFunc(rejected, CompareObjects)
	return rejected
}
