package ingressxds

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// regionOf is what Envoy does: the longest prefix wins.
func regionOf(regions []*region, text string) (found *region) {
	for _, r := range regions {
		if strings.HasPrefix(text, r.prefix) && (found == nil || len(r.prefix) > len(found.prefix)) {
			found = r
		}
	}
	return found
}

func TestEveryRequestFindsAllItsRoutesInOrder(t *testing.T) {
	text := rapid.StringOfN(rapid.RuneFrom([]rune("ab/")), 0, 6, -1)
	rapid.Check(t, func(t *rapid.T) {
		var entries []entry
		for _, key := range rapid.SliceOfN(text, 20, 120).Draw(t, "keys") {
			routes := rapid.IntRange(1, 12).Draw(t, "routes")
			entries = append(entries, entry{part: &part{routes: routes}, key: key, open: routes%4 == 0})
		}
		regions := divide(entries)
		if regions == nil {
			return
		}
		for _, request := range rapid.SliceOfN(text, 30, 30).Draw(t, "requests") {
			var want []*part
			for _, e := range entries {
				if e.key == request || e.open && strings.HasPrefix(request, e.key) {
					want = append(want, e.part)
				}
			}
			r := regionOf(regions, request)
			got := slices.DeleteFunc(slices.Clone(r.parts), func(p *part) bool { return !slices.Contains(want, p) })
			if !slices.Equal(got, want) {
				t.Fatalf("the region %q has %d of the %d entries that match %q, or another order", r.prefix, len(got), len(want), request)
			}
			if slices.ContainsFunc(r.excluded, func(prefix string) bool { return strings.HasPrefix(request, prefix) }) {
				t.Fatalf("the region %q gets %q, which its name excludes", r.prefix, request)
			}
		}
	})
}

func TestThousandsOfRoutesBecomeSmallTables(t *testing.T) {
	var entries []entry
	for i := range 3000 {
		entries = append(entries, entry{part: &part{routes: 1}, key: fmt.Sprintf("app-%d.example.com", i)})
	}
	regions := divide(entries)
	if len(regions) < 2 || len(regions) > len(entries)/minRoutes {
		t.Fatalf("got %d tables", len(regions))
	}
	for _, r := range regions {
		if len(r.parts) > maxRoutes {
			t.Errorf("the table of %q has %d routes", r.prefix, len(r.parts))
		}
	}
	for range 1000 { // each would be copied into every table
		entries = append(entries, entry{part: &part{routes: 1}, open: true})
	}
	if regions := divide(entries); regions != nil {
		t.Errorf("got %d tables with 1,000 wildcards in each", len(regions))
	}
}

func TestADivisionThatIsUpdatedHasTheSameEntriesAsANewOne(t *testing.T) {
	text := rapid.StringOfN(rapid.RuneFrom([]rune("ab")), 0, 5, -1)
	rapid.Check(t, func(t *rapid.T) {
		var d division
		var entries []entry
		for range 60 {
			at := rapid.IntRange(0, len(entries)).Draw(t, "at")
			if entries = slices.Clone(entries); at < len(entries) && rapid.IntRange(0, 3).Draw(t, "delete") == 0 {
				entries = slices.Delete(entries, at, at+1)
			} else {
				routes := rapid.IntRange(1, 12).Draw(t, "routes")
				entries = slices.Insert(entries, at, entry{part: &part{routes: routes}, key: text.Draw(t, "key"), open: routes == 3})
			}
			d.update(entries)
			for _, r := range d.regions {
				fresh := region{prefix: r.prefix, excluded: r.excluded}
				fresh.fill(entries)
				if !slices.Equal(r.parts, fresh.parts) {
					t.Fatalf("the region %q has %d entries, want %d", r.prefix, len(r.parts), len(fresh.parts))
				}
				if r.table != nil && !slices.Equal(r.table.tables, describe(r)) {
					t.Fatalf("the region %q has kept the table %v", r.prefix, r.table.tables)
				}
				r.table = &table{part: part{tables: describe(r)}}
			}
		}
	})
}

// describe returns all that the table of a region depends on.
func describe(r *region) []string {
	return []string{r.prefix, fmt.Sprint(r.excluded), fmt.Sprint(r.parts)}
}

func TestAFilterSetHasRoomForEveryFilter(t *testing.T) {
	if n := len(httpFilterChain()); n > bits.OnesCount64(uint64(^filterSet(0))) {
		t.Errorf("there are %d filters", n)
	}
}
