package objects

import (
	"context"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// settleUnconfirmed decides about the objects of a backup that may be older than the tombstones of the other regions; see
// [catalog.Object.Unconfirmed].
//
// An object that another region has too was not deleted. If only the backup has it, nobody knows whether it was deleted since, or
// never left this region. It then moves into the history, where it has no effect, and check reports it. That needs a witness: a
// region that has some of the backup's objects from its own past. A region that has just joined, or that was restored from such a
// backup too, cannot have seen a deletion. If no region is a witness, the backups are all that is left, and they take effect.
func (d *Reconciler) settleUnconfirmed(ctx context.Context, heardFromAll bool) error {
	var objects []*catalog.Object
	d.Region.Read(func(s *state.State) { objects = s.Objects() })
	objects = slices.DeleteFunc(objects, func(o *catalog.Object) bool { return !o.Unconfirmed })
	if len(objects) == 0 {
		return nil
	}
	elsewhere := d.newestElsewhere()
	hasWitness := slices.ContainsFunc(objects, func(o *catalog.Object) bool { return elsewhere[o.ObjectKey] != nil })
	if !hasWitness && !heardFromAll {
		return nil
	}
	var confirmed []catalog.Object
	var undecided []*catalog.Object
	for _, o := range objects {
		other := elsewhere[o.ObjectKey]
		// A version that is later but has a lower generation has used the name again, after a deletion that nobody remembers.
		nameReused := other != nil && other.Version.Compare(o.Version) < 0 && other.Version.HLC > o.Version.HLC
		if hasWitness && (other == nil || nameReused) {
			undecided = append(undecided, o)
			continue
		}
		confirmed = append(confirmed, *o)
		confirmed[len(confirmed)-1].Unconfirmed = false
	}
	// In this order, because a run that is interrupted needs the confirmed objects to recognize the witness again.
	if err := d.drop(ctx, state.DropObjects{Undecided: true}, undecided, expireAtOnce); err != nil {
		return err
	}
	return d.store(ctx, confirmed)
}

// newestElsewhere returns the newest confirmed version of each object in the regions whose state is current here. It ignores
// signatures, which the data of earlier releases lacks.
func (d *Reconciler) newestElsewhere() map[catalog.ObjectKey]*catalog.Object {
	newest := map[catalog.ObjectKey]*catalog.Object{}
	for _, holder := range d.Members.Others() {
		if !d.Synced(holder) {
			continue
		}
		trusted := d.Members.Catalog.Trusts(holder)
		for _, o := range d.Members.ObjectsOf(holder) {
			known := newest[o.ObjectKey]
			if !o.Unconfirmed && (trusted || !o.Kind.NeedsTrust()) && (known == nil || o.Version.Compare(known.Version) > 0) {
				newest[o.ObjectKey] = &o
			}
		}
	}
	return newest
}
