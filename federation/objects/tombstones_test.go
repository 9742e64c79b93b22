package objects

import (
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
)

func TestPlanTombstones(t *testing.T) {
	// tombstones returns one for each letter. Later letters were written later.
	tombstones := func(writer, letters string, acks ...string) (all []catalog.Object) {
		for _, letter := range letters {
			all = append(all, catalog.Object{
				ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: string(letter)},
				Version:   catalog.ObjectVersion{Generation: 2, HLC: int64(letter), Region: writer},
				Deleted:   true,
				Acks:      acks,
			})
		}
		return all
	}
	names := func(objects []catalog.Object) (letters string) {
		for _, o := range objects {
			letters += o.Name
		}
		return letters
	}
	otherKind := tombstones("west", "a")
	otherKind[0].Kind = catalog.KindOperator
	for name, c := range map[string]struct {
		stored, dropped         []catalog.Object
		wantRelease, wantRecent string
	}{
		"at the limit":                {stored: tombstones("west", "abcd")},
		"beyond the limit":            {stored: tombstones("west", "abcdef"), wantRelease: "ba"},
		"each kind has its own limit": {stored: slices.Concat(otherKind, tombstones("west", "bcde"))},
		"released already":            {stored: slices.Concat(tombstones("west", "a", released), tombstones("west", "bcde"))},
		"another writer decides":      {stored: tombstones("east", "abcdef"), dropped: tombstones("east", "g")},
		"dropped by an older release": {dropped: tombstones("west", "abc"), wantRecent: "cb"},
		"dropped after its release":   {stored: tombstones("west", "bcd"), dropped: tombstones("west", "a")},
		"the writer was removed":      {stored: tombstones("gone", "abcde"), dropped: tombstones("gone", "f"), wantRecent: "f"},
	} {
		release, recent := planTombstones("west", []string{"east", "west"}, c.stored, c.dropped, func(catalog.ObjectKind) int { return 4 })
		if names(release) != c.wantRelease || names(recent) != c.wantRecent {
			t.Errorf("%s: got %q to release and %q to store, want %q and %q", name, names(release), names(recent), c.wantRelease, c.wantRecent)
		}
	}
}
