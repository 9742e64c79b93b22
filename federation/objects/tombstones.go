package objects

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
)

// A tombstone is the version that a deletion leaves. While a region stores it, no older copy can take effect there, and the next
// write of the name outranks it. So regions keep tombstones. Only to limit their number, the writer of a tombstone releases it when
// it has written many newer ones of the same kind.
//
// Raft drops a tombstone that has all the acknowledgements which the leader lists, and remembers only its version. The release is one
// more acknowledgement in that list. Releases 0.6 and earlier did not wait for it, and their data has tombstones that were dropped
// early. Each writer stores those again, and the other regions follow it.

const (
	// released is the acknowledgement by which a writer releases its tombstone. It must have the form of a region's name.
	released = "released--by--writer"
	// keptTombstones is how many of its tombstones of one kind a region keeps. In a large federation it is a tenth.
	keptTombstones = 1000
)

func isReleased(o catalog.Object) bool { return slices.Contains(o.Acks, released) }

// tombstoneLimit returns how many tombstones of a kind a writer keeps.
func (d *Reconciler) tombstoneLimit(kind catalog.ObjectKind) int {
	switch {
	case kind == catalog.KindBallot || strings.HasPrefix(string(kind), string(catalog.KindDrill)):
		return 0 // every drill has new names, and is deleted only when it can have no effect any more
	case d.isLarge():
		return keptTombstones / 10
	}
	return keptTombstones
}

// planTombstones returns the region's stored tombstones that it must release, and the dropped ones that are recent enough to store
// again. Those include the tombstones of removed regions, which have no writer to follow.
func planTombstones(self string, members []string, stored, dropped []catalog.Object, limit func(catalog.ObjectKind) int) (
	release, recent []catalog.Object,
) {
	type group struct {
		writer string
		kind   catalog.ObjectKind
	}
	isDropped := map[catalog.ObjectKey]bool{}
	for _, o := range dropped {
		isDropped[o.ObjectKey] = true
	}
	groups := map[group][]catalog.Object{}
	for _, o := range slices.Concat(stored, dropped) {
		if g := (group{o.Version.Region, o.Kind}); g.writer == self || !slices.Contains(members, g.writer) {
			groups[g] = append(groups[g], o)
		}
	}
	for g, tombstones := range groups {
		slices.SortFunc(tombstones, newestFirst)
		kept := limit(g.kind)
		for newer, o := range tombstones {
			switch {
			case isDropped[o.ObjectKey] && newer < kept/2: // the gap keeps a tombstone from being released and stored in turn
				recent = append(recent, o)
			case !isDropped[o.ObjectKey] && newer >= kept && g.writer == self && !isReleased(o):
				o.Acks = []string{released}
				release = append(release, o)
			}
		}
	}
	return release, recent
}

func newestFirst(a, b catalog.Object) int {
	return cmp.Or(cmp.Compare(b.Version.HLC, a.Version.HLC), strings.Compare(a.Name, b.Name))
}

// tendTombstones stores dropped tombstones again, and returns what must be merged: the changed copies without those tombstones,
// and the region's releases. waiting is set if more can be stored once all regions have answered.
func (d *Reconciler) tendTombstones(ctx context.Context, changed []catalog.Object, members []string, synced bool) (
	merge []catalog.Object, waiting bool, err error,
) {
	view, self := d.Members.Catalog, d.Members.Self.Region
	var stored, dropped, offered, again []catalog.Object
	d.Region.Read(func(s *state.State) {
		stored, dropped = s.Tombstones()
		for _, o := range changed {
			if s.HasDropped(o) && !isReleased(o) {
				offered = append(offered, o) // an ordinary merge would add every acknowledgement to it, and so release it
			} else {
				merge = append(merge, o)
			}
		}
	})
	for _, o := range offered {
		if inEffect := view.Object(o.ObjectKey); o.Version.Region == self || inEffect != nil && inEffect.Version == o.Version {
			again = append(again, o)
		}
	}
	release, recent := planTombstones(self, members, stored, dropped, d.tombstoneLimit)
	for _, o := range recent {
		inEffect := view.Object(o.ObjectKey)
		nameReused := inEffect != nil && inEffect.Version.HLC > o.Version.HLC
		o.Actor = d.Region.Meta().Actor // the original one is not remembered
		switch {
		case nameReused || view.Verdict(self, &o) != catalog.Counts:
		case !synced: // a region that has not answered may have reused the name
			waiting = true
		default:
			again = append(again, o)
		}
	}
	return append(merge, release...), waiting, d.storeAgain(ctx, again, members)
}

// storeAgain stores tombstones that were dropped. Raft does that if they lack an acknowledgement of the listed regions. That list
// also begins the grace period of all other tombstones, so a list with the release first ends any that has begun before.
func (d *Reconciler) storeAgain(ctx context.Context, tombstones []catalog.Object, members []string) error {
	tombstones = newestObjects(tombstones)
	for i := range tombstones {
		tombstones[i].Acks = nil
	}
	d.Region.Read(func(s *state.State) { tombstones, _ = s.Adoptable(tombstones, members, d.Now()) })
	if len(tombstones) == 0 {
		return nil
	}
	if err := d.Region.Write(ctx, &state.MergeObjects{Regions: withRelease(members)}); err != nil {
		return err
	}
	return d.Region.Write(ctx, &state.MergeObjects{Objects: fitting(tombstones), Regions: members})
}

func withRelease(members []string) []string { return append([]string{released}, members...) }
