package catalog

import (
	"encoding/json"
	"iter"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/federator/federator/internal/lists"
)

// objects caches the winning version of each [Object]: the newest accepted copy that any region holds. A write then has to
// recompute only one of possibly thousands of winners.
type objects struct {
	all      []*Object          // ordered by key, with tombstones
	living   map[ObjectKind]int // the number of those that are not deleted
	policies map[*Object]*Policy
	// distances caches the distances of all regions. It is nil until first used.
	distances map[string]map[string]time.Duration
	// decodedDistances caches each region's decoded distances, so that a change in one region does not decode them all again.
	decodedDistances map[*Object]map[string]time.Duration
	// rejected holds the keys of the objects that may have a rejected copy which is newer than the winner.
	rejected map[ObjectKey]struct{}
}

// acceptedObjects chooses the winning version of each object among the copies that the regions hold.
type acceptedObjects struct {
	objects
	records *regionRecords
	signers Signers
	// unsettled has the few objects that the leader may have to adopt or drop; see [acceptedObjects.noteUnsettled].
	unsettled map[ObjectKey]struct{}
}

func newObjects() objects {
	return objects{living: map[ObjectKind]int{}, policies: map[*Object]*Policy{}, rejected: map[ObjectKey]struct{}{}}
}

// Object returns the winning version of an object, also a deleted one; nil if there is none.
func (c *Catalog) Object(k ObjectKey) *Object {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.objects.find(k)
}

func (cache *objects) find(k ObjectKey) *Object {
	if n, found := slices.BinarySearchFunc(cache.all, k, (*Object).Compare); found {
		return cache.all[n]
	}
	return nil
}

// ofKind returns the objects of a kind, ordered by name. The caller must neither change the result nor keep it.
func (cache *objects) ofKind(kind ObjectKind) []*Object {
	first, _ := slices.BinarySearchFunc(cache.all, ObjectKey{Kind: kind}, (*Object).Compare)
	rest := cache.all[first:]
	n := sort.Search(len(rest), func(i int) bool { return rest[i].Kind != kind })
	return rest[:n:n]
}

// Objects returns the winning version of every object, or of those of some kinds. They include deleted ones, and are ordered by key.
func (c *Catalog) Objects(kinds ...ObjectKind) []*Object {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if len(kinds) == 0 {
		return slices.Clone(c.objects.all)
	}
	return lists.FlatMap(slices.SortedFunc(slices.Values(kinds), ObjectKind.Compare), c.objects.ofKind)
}

// Compare orders kinds like the keys of their objects.
func (k ObjectKind) Compare(other ObjectKind) int {
	return ObjectKey{Kind: k}.Compare(ObjectKey{Kind: other})
}

// CompareObjects orders objects by key.
func CompareObjects(a, b *Object) int { return a.Compare(b.ObjectKey) }

// mergeObjects recomputes the winner of each changed object, and puts it into the sorted list.
func (a *acceptedObjects) mergeObjects(d *dirty) {
	if d.everyObject { // for example after a change of the signing keys
		a.objects = newObjects()
		for _, st := range a.records.regions {
			for _, r := range st.byKind[RecordObject] {
				d.objects[r.Object.ObjectKey] = struct{}{}
			}
		}
	}
	maps.Copy(d.copies, d.objects)
	var added []*Object
	dropped := map[*Object]bool{}
	for k := range d.objects {
		if k.Kind == KindDistances {
			a.objects.distances = nil
		}
		d.rules = d.rules || k.Kind == KindExportRule // the export rules must then be reloaded
		n, found := slices.BinarySearchFunc(a.all, k, (*Object).Compare)
		if found {
			delete(a.objects.policies, a.all[n])
			a.objects.count(a.all[n], -1)
		}
		o := a.winner(k)
		a.objects.count(o, 1)
		switch {
		case found && o != nil:
			a.all[n] = o
		case found:
			dropped[a.all[n]] = true
		case o != nil:
			added = append(added, o)
		}
	}
	if len(dropped) > 0 { // this is rare, because a deletion leaves a tombstone
		a.all = slices.DeleteFunc(a.all, func(o *Object) bool { return dropped[o] })
	}
	a.objects.insert(added)
}

func (cache *objects) count(o *Object, n int) {
	if o != nil && !o.Deleted {
		cache.living[o.Kind] += n
	}
}

// CountObjects returns the number of objects that are not deleted, and whose kind passes a test.
func (c *Catalog) CountObjects(counts func(ObjectKind) bool) (total int) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for kind, n := range c.objects.living {
		if counts(kind) {
			total += n
		}
	}
	return total
}

// insert adds objects with new keys. It works from the end of the list, so that it moves no pointer twice.
func (cache *objects) insert(added []*Object) {
	slices.SortFunc(added, CompareObjects)
	unmoved := cache.all
	cache.all = append(cache.all, added...)
	for i, o := range slices.Backward(added) {
		n, _ := slices.BinarySearchFunc(unmoved, o, CompareObjects)
		copy(cache.all[n+i+1:], unmoved[n:])
		cache.all[n+i] = o
		unmoved = unmoved[:n]
	}
}

// winner returns the newest accepted version of an object, or nil. It first tries the copies that need no signature, and then checks
// signatures, which is slower, only for forwarded copies that are newer still. The verdict [Counts] means accepted. There is no
// winner while a newer copy [acceptedObjects.blocksOlderVersions].
func (a *acceptedObjects) winner(k ObjectKey) (best *Object) {
	for holder, o := range a.records.copies(k) {
		if o.newer(best) && a.needsNoSignature(holder, o) && a.verdict(holder, o) == Counts {
			best = o
		}
	}
	delete(a.objects.rejected, k)
	var blocker *Object
	for holder, o := range a.records.copies(k) {
		if !o.newer(best) || a.needsNoSignature(holder, o) {
			continue
		}
		if a.verdict(holder, o) == Counts {
			best = o
			continue
		}
		a.objects.rejected[k] = struct{}{}
		if a.blocksOlderVersions(holder, o) && o.newer(blocker) {
			blocker = o
		}
	}
	if blocker != nil && blocker.newer(best) {
		return nil
	}
	return best
}

// copies yields each region's copy of an object, skipping removed regions.
func (rs *regionRecords) copies(k ObjectKey) iter.Seq2[string, *Object] {
	return func(yield func(string, *Object) bool) {
		record := key(RecordObject, k.String())
		for region, st := range rs.regions {
			if r := st.records[record]; r != nil && !rs.removed(region, st) && !yield(region, r.Object) {
				return
			}
		}
	}
}

func (o *Object) newer(other *Object) bool {
	return other == nil || o.Version.Compare(other.Version) > 0
}

// policy decodes a policy and caches the result. It returns nil if o is nil, deleted or unreadable.
func (cache *objects) policy(o *Object) *Policy {
	if o == nil || o.Deleted {
		return nil
	}
	p, known := cache.policies[o]
	if !known {
		p = new(Policy)
		if json.Unmarshal(o.Spec, p) != nil {
			p = nil
		}
		cache.policies[o] = p
	}
	return p
}

// Compare orders keys like their "kind/name" strings. It builds the strings only if one kind is a prefix of the other.
func (k ObjectKey) Compare(other ObjectKey) int {
	if k.Kind == other.Kind {
		return strings.Compare(k.Name, other.Name)
	}
	if n := min(len(k.Kind), len(other.Kind)); k.Kind[:n] != other.Kind[:n] {
		return strings.Compare(string(k.Kind), string(other.Kind))
	}
	return strings.Compare(k.String(), other.String())
}
