package catalog

import (
	"maps"
	"slices"
)

// ObjectRevision is a reader's position among the changes of objects. The zero value precedes all of them.
type ObjectRevision struct{ objects, conditions uint64 }

// ObjectChanges says which objects have changed since a revision.
type ObjectChanges struct {
	// All is set if the revision is too old for a list. Keys is then nil.
	All bool
	// Conditions is set if the regions, replicas or clusters, the trust in them, or their reachability may have changed.
	Conditions bool
	// Keys names, in order, the objects of which any region's copy has changed, even if only in its signature.
	Keys []ObjectKey
	// Winners are the current versions of those that have one, in order. With All they are those of all objects.
	Winners []*Object
	// Revision is the one to pass next time.
	Revision ObjectRevision
}

// journal lists the latest changes of objects, so that a reader need not compare all objects to find one.
type journal struct {
	keys       []ObjectKey
	dropped    uint64 // the number of changes before the first of keys
	conditions uint64 // the number of changes that set [ObjectChanges.Conditions]
}

func (j *journal) note(d *dirty) {
	if d.conditions || d.everyObject {
		j.conditions++
	}
	j.keys = slices.AppendSeq(j.keys, maps.Keys(d.copies))
	if excess := len(j.keys) - maxNoted; excess > maxNoted {
		j.keys = slices.Clone(j.keys[excess:])
		j.dropped += uint64(excess)
	}
}

// ObjectsSince returns what has changed since a revision. It never returns a part of one change.
func (c *Catalog) ObjectsSince(r ObjectRevision) ObjectChanges {
	c.mu.RLock()
	defer c.mu.RUnlock()
	j := &c.journal
	ch := ObjectChanges{
		All:        r.objects < j.dropped,
		Conditions: r.conditions != j.conditions,
		Revision:   ObjectRevision{objects: j.dropped + uint64(len(j.keys)), conditions: j.conditions},
	}
	if ch.All {
		ch.Winners = slices.Clone(c.objects.all)
		return ch
	}
	ch.Keys = slices.Compact(slices.SortedFunc(slices.Values(j.keys[r.objects-j.dropped:]), ObjectKey.Compare))
	for _, k := range ch.Keys {
		if o := c.objects.find(k); o != nil {
			ch.Winners = append(ch.Winners, o)
		}
	}
	return ch
}

// MayAffect reports whether an object whose kind passes a test may have changed.
func (ch *ObjectChanges) MayAffect(isRelevant func(ObjectKind) bool) bool {
	return ch.All || slices.ContainsFunc(ch.Keys, func(k ObjectKey) bool { return isRelevant(k.Kind) })
}
