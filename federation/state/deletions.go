package state

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
)

// sameCommand exceeds the time between the steps of any batch, which are dated a nanosecond apart.
const sameCommand = 100 * time.Microsecond

// Deleted is the deletion of one object or applied service.
type Deleted struct {
	Tombstone *catalog.Object
	// Removed is the version that it has deleted. Its Spec is nil if the region never had that version, or has forgotten it.
	Removed Overwritten
	// Newest is the newest version that the region has.
	Newest catalog.ObjectVersion
	// WrittenSince is true if the name was used again afterwards, and Exists if it still is.
	WrittenSince, Exists bool
	// At is the time of the command, in Unix nanoseconds.
	At int64
}

// Deletions returns the deletions by operators that the history has, grouped by command, the newest first. If keys is not nil, it
// returns only the deletions of those.
func (s *State) Deletions(keys []catalog.ObjectKey) (commands [][]Deleted) {
	if keys == nil {
		keys = slices.Collect(maps.Keys(s.history))
		for key := range s.tombstones {
			if o := s.records[catalog.RecordObject][key].Object; s.history[o.ObjectKey] == nil {
				keys = append(keys, o.ObjectKey)
			}
		}
	}
	var all []Deleted
	for _, key := range keys {
		all = append(all, s.deletionsOf(key)...)
	}
	dateByCommand(all)
	byAuthor := func(a, b Deleted) int {
		return cmp.Or(cmp.Compare(a.Tombstone.Version.Region, b.Tombstone.Version.Region), cmp.Compare(a.Tombstone.Actor, b.Tombstone.Actor))
	}
	slices.SortFunc(all, func(a, b Deleted) int {
		return cmp.Or(byAuthor(a, b), cmp.Compare(a.At, b.At), catalog.CompareObjects(a.Tombstone, b.Tombstone))
	})
	for i, d := range all {
		if i == 0 || byAuthor(all[i-1], d) != 0 || time.Duration(d.At-all[i-1].At) > sameCommand {
			commands = append(commands, nil)
		}
		commands[len(commands)-1] = append(commands[len(commands)-1], d)
	}
	slices.SortStableFunc(commands, func(a, b []Deleted) int { return cmp.Compare(b[0].At, a[0].At) })
	return commands
}

func (s *State) deletionsOf(key catalog.ObjectKey) (all []Deleted) {
	versions := slices.Clone(s.history[key])
	if current := s.Object(key); current != nil {
		versions = append(versions, Overwritten{Object: *current})
	}
	slices.SortFunc(versions, func(a, b Overwritten) int { return a.Object.Version.Compare(b.Object.Version) })
	for i := range versions {
		tombstone, newest := &versions[i].Object, &versions[len(versions)-1].Object
		if !tombstone.Deleted || !tombstone.IsFromOperator() {
			continue
		}
		d := Deleted{Tombstone: tombstone, Newest: newest.Version, At: tombstone.Version.HLC}
		d.Exists = !newest.Deleted || key.Kind == KindService && s.Set(setKeyOf(key)) != nil // another source may have the service by now
		d.WrittenSince = d.Exists || newest.Version.Generation > tombstone.Version.Generation
		for _, v := range versions[:i] {
			if v.Object.Version.Generation+1 == tombstone.Version.Generation && !v.Object.Deleted {
				d.Removed = v
			}
		}
		all = append(all, d)
	}
	return all
}

// dateByCommand corrects the time of the tombstones that do not have that of their command. If the deleted version was dated ahead
// of the clock, its tombstone is dated right after it. It belongs to the other tombstones of its author that the region stored at once.
func dateByCommand(all []Deleted) {
	type stored struct {
		region, actor string
		at            int64
	}
	storedWith := func(d Deleted) stored {
		return stored{d.Tombstone.Version.Region, d.Tombstone.Actor, d.Removed.At.UnixNano()}
	}
	isAhead := func(d Deleted) bool { return d.Tombstone.Version.HLC == d.Removed.Object.Version.HLC+1 }
	times := map[stored]int64{}
	for _, d := range all {
		if !isAhead(d) {
			times[storedWith(d)] = max(times[storedWith(d)], d.At)
		}
	}
	for i, d := range all {
		if isAhead(d) && d.Tombstone.Kind != KindService {
			all[i].At = cmp.Or(times[storedWith(d)], d.Removed.At.UnixNano())
		}
	}
}
