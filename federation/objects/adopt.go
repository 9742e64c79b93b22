package objects

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// farAhead is longer than any tombstone is kept after all regions have acknowledged it.
const farAhead = 100 * 365 * 24 * time.Hour

// Adopt copies the objects that other regions wrote into the local Raft log, so that every region stores and
// relays all of them. It returns when to call it again even if no object changes, or the zero time.
//
// It also drops (sweeps) the tombstones of deleted objects that are no longer kept; see tombstones.go.
//
// A restored region may lack objects that it wrote after the backup, and gets them back from the other regions. Adopt sets
// d.complete to the current epoch once none is missing, which [Reconciler.Sign] waits for. In epoch 1 nothing was restored.
func (d *Reconciler) Adopt(ctx context.Context) (again time.Time, err error) {
	self, members := d.Members.Self.Region, d.Members.Regions()
	synced := d.allSynced()
	epoch, now := d.Members.Catalog.Version(self).Epoch, time.Now()
	merge := &state.MergeObjects{Regions: withRelease(members)}
	commandTime := d.Now()
	var sweepDue, sweepDueEventually, suspect, refused, waiting bool
	d.Region.Read(func(s *state.State) {
		sweepDueEventually = s.SweepDue(merge.Regions, commandTime.Add(farAhead))
		suspect = s.About().ObjectsSuspect
		sweepDue = sweepDueEventually && s.SweepDue(merge.Regions, commandTime)
	})
	switch {
	// A restored region's objects are suspect: they may have been deleted since the backup. The other regions' copies replace them.
	case suspect && len(members) == 1: // no other region has copies
		merge.Trusted = true
	case suspect && synced:
		merge = &state.MergeObjects{Objects: d.refill(), Replace: true}
	default:
		var changed []catalog.Object
		changed, refused = d.changedObjects(merge.Regions, commandTime)
		if changed, waiting, err = d.tendTombstones(ctx, changed, members, synced); err != nil {
			return now, err
		}
		// A region that is alone in its backup has asked nobody. The regions that joined later may still appear with its later writes.
		if synced && len(members) > 1 && !slices.ContainsFunc(changed, func(o catalog.Object) bool { return o.Version.Region == self }) {
			d.complete.Store(epoch) // no other region has an object of this region that is missing here
		}
		merge.Objects = firstObjects(d.worthAdopting(changed)) // the rest follows in the next run
	}
	// Objects of newer kinds raise the region's protocol once all its replicas support them. 0 means no change.
	d.Region.Read(func(s *state.State) { merge.Protocol = s.ProtocolDue(merge.Objects) })
	recovering := suspect || (epoch > 1 && d.complete.Load() != epoch)
	changesState := len(merge.Objects) > 0 || merge.Protocol != 0 || merge.Trusted || merge.Replace
	switch {
	case changesState || sweepDue:
		return now, d.Region.Write(ctx, merge)
	case sweepDueEventually || refused || waiting || (recovering && !synced):
		return now, nil // these wait for the clock or for a stream, so no change of an object would trigger the next run
	}
	return time.Time{}, nil
}

// changedObjects returns the objects from other regions that change the local state and are allowed to.
// It also reports whether the state refuses any, for example because their time is still ahead. awaited is [state.MergeObjects.Regions].
func (d *Reconciler) changedObjects(awaited []string, now time.Time) (changed []catalog.Object, refused bool) {
	var stored catalog.Version
	d.Region.Read(func(s *state.State) { stored = s.Version() })
	for _, holder := range d.Members.Others() {
		copies := d.Members.Catalog.UnadoptedObjects(holder, stored)
		trusted := d.Members.Catalog.Trusts(holder)
		d.Region.Read(func(s *state.State) {
			if !trusted {
				ownAcksOnly(s, holder, copies)
			}
			var rejected []state.RefusedObject
			copies, rejected = s.Adoptable(copies, awaited, now)
			refused = refused || len(rejected) > 0
		})
		for _, o := range copies {
			if d.mayAdopt(holder, o) {
				changed = append(changed, o)
			}
		}
	}
	return changed, refused
}

// ownAcksOnly restricts the tombstones from holder, an untrusted region, to holder's own acknowledgement and release. A tombstone
// is dropped once it has all of them, so a forged acknowledgement could hide a deletion from an absent region. A tombstone
// that was already dropped here keeps all acknowledgements, or it would return forever.
func ownAcksOnly(s *state.State, holder string, copies []catalog.Object) {
	for i, o := range copies {
		if dropped := s.HasTombstone(o) && s.Object(o.ObjectKey) == nil; o.Deleted && !dropped {
			copies[i].Acks = []string{holder}
			if holder == o.Version.Region && isReleased(o) {
				copies[i].Acks = withRelease(copies[i].Acks)
			}
		}
	}
}

// mayAdopt reports whether to store a copy from the region holder, which may only be relaying another region's write.
func (d *Reconciler) mayAdopt(holder string, o catalog.Object) bool {
	var known bool
	d.Region.Read(func(s *state.State) { known = s.HasTombstone(o) })
	// The copy of a known tombstone may add acknowledgements, even if its writer no longer lists it.
	return known || isAdoptable(d.Members.Catalog, d.Members.Self.Region, holder, o)
}

// authorship is the part of the catalog that judges copies. Its answers may change between two calls.
type authorship interface {
	Signs(region string) bool
	Verdict(holder string, o *catalog.Object) catalog.Verdict
	Object(key catalog.ObjectKey) *catalog.Object
}

// isAdoptable decides about a copy that the region self does not have yet. The verdict is Counts if the copy is accepted, and
// Untrusted if its writer is not trusted for this kind of object.
func isAdoptable(view authorship, self, holder string, o catalog.Object) bool {
	// A taint of this region's CA makes Signs false, and it may arrive at any moment. So Signs is read before the verdict. In the
	// other order, a forgery would get its verdict while the stolen key is valid, and then pass for a write that the region has lost.
	hasAllOwnWrites := o.Version.Region == self && view.Signs(self)
	switch verdict := view.Verdict(holder, &o); {
	case hasAllOwnWrites:
		// Refuse a copy that names this region as its writer. The region already has all that it wrote, so the copy may be forged with a
		// stolen key. If it were adopted, the region would sign it with its next key, and so make the forgery valid.
		return false
	case verdict == catalog.Untrusted:
		// Accept only a deletion of an object that is absent here. Without this region's acknowledgement, the other regions would
		// keep the tombstone forever.
		return o.Deleted && view.Object(o.ObjectKey) == nil
	default:
		return verdict == catalog.Counts
	}
}

// refill returns the objects that a restored region has to recover. It never removes the region's trust
// settings, because a single other region could otherwise do so by omitting them. It also keeps what was written here since
// the restore, which no other region has yet.
func (d *Reconciler) refill() (all []catalog.Object) {
	for _, holder := range d.Members.Others() {
		all = append(all, slices.DeleteFunc(d.Members.ObjectsOf(holder), func(o catalog.Object) bool {
			return d.Members.Catalog.Verdict(holder, &o) != catalog.Counts
		})...)
	}
	d.Region.Read(func(s *state.State) {
		if trust := s.Object(catalog.ObjectKey{Kind: catalog.KindRegionTrust, Name: d.Members.Self.Region}); trust != nil {
			all = append(all, *trust)
		}
		since := restoredAt(s)
		for _, o := range s.Objects() {
			if o.Version.Region == d.Members.Self.Region && !since.IsZero() && o.Version.HLC >= since.UnixNano() {
				all = append(all, *o)
			}
		}
	})
	// The newest tombstones fill the rest of the command. The others are adopted afterwards.
	var live, tombstones []catalog.Object
	for _, o := range newestObjects(all) {
		if o.Deleted {
			tombstones = append(tombstones, o)
		} else {
			live = append(live, o)
		}
	}
	slices.SortFunc(tombstones, newestFirst)
	tombstones = fitting(tombstones)
	return append(live, tombstones[:min(len(tombstones), max(0, state.MaxObjects-len(live)))]...)
}

// restoredAt returns when the region last went back to a backup or a copy, or zero.
func restoredAt(s *state.State) time.Time {
	latest := s.About().RolledBack
	for _, e := range s.Audit(0) { // 0 means all entries
		if e.Action == "restore" && e.Time.After(latest) {
			latest = e.Time
		}
	}
	return latest
}

// dropAtOnce is how many objects one entry of the audit trail names.
const dropAtOnce = 20

// DropUntrusted removes the objects that were adopted from a region that is no longer trusted, or that were signed
// with a tainted key.
func (d *Reconciler) DropUntrusted(ctx context.Context) error {
	if d.Region.About().ObjectsSuspect {
		return nil
	}
	return d.drop(ctx, d.Members.Catalog.Void())
}

func (d *Reconciler) drop(ctx context.Context, objects []*catalog.Object) error {
	for batch := range slices.Chunk(objects, dropAtOnce) {
		drop := &state.DropObjects{}
		for _, o := range batch {
			drop.Objects = append(drop.Objects, state.HeldObject{ObjectKey: o.ObjectKey, Version: o.Version})
		}
		if err := d.Region.Write(ctx, drop); err != nil {
			return err
		}
	}
	return nil
}

// allSynced reports whether this replica has everything that the other regions announced since it started. A
// cached copy is not enough.
func (d *Reconciler) allSynced() bool {
	return !slices.ContainsFunc(d.Members.Others(), func(region string) bool { return !d.Synced(region) })
}

// newestObjects keeps the highest version of each object.
func newestObjects(objects []catalog.Object) []catalog.Object {
	at := map[catalog.ObjectKey]int{}
	var out []catalog.Object
	for _, o := range objects {
		i, known := at[o.ObjectKey]
		switch {
		case !known:
			at[o.ObjectKey] = len(out)
			out = append(out, o)
		case o.Version.Compare(out[i].Version) > 0:
			out[i] = o
		}
	}
	return out
}

// firstObjects returns as many objects as fit into one command. Signatures come after all other objects, and together.
// A third region accepts a forwarded object when its signature arrives, and so gets the objects of one change at once.
func firstObjects(objects []catalog.Object) []catalog.Object {
	var signatures, others []catalog.Object
	for _, o := range objects {
		if o.Kind == catalog.KindSignature {
			signatures = append(signatures, o)
		} else {
			others = append(others, o)
		}
	}
	first := fitting(others)
	if len(first) < len(others) {
		return first
	}
	slices.SortStableFunc(signatures, func(a, b catalog.Object) int { return strings.Compare(a.Version.Region, b.Version.Region) })
	n := len(fitting(signatures))
	// Do not split the signatures of one region. There are at most SignatureParts of them.
	end := min(n+catalog.SignatureParts, len(signatures))
	for n < end && signatures[n].Version.Region == signatures[n-1].Version.Region {
		n++
	}
	if len(first)+n > state.MaxObjects {
		return first
	}
	return append(first, signatures[:n]...)
}

// fitting returns the first objects that fill a quarter of a command.
func fitting(objects []catalog.Object) []catalog.Object {
	const limit = state.MaxCommandBytes / 4
	size := 0
	for i, o := range objects {
		size += len(o.Spec) + 256 + 32*len(o.Acks) // 256 bytes allow for the key and the version
		if i > 0 && size > limit {
			return objects[:i]
		}
	}
	return objects[:min(len(objects), state.MaxObjects)]
}
