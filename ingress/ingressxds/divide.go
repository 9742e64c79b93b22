package ingressxds

import (
	"slices"
	"strings"
)

const (
	// A set of routes is divided if it has more than maxRoutes, into parts of at least minRoutes.
	maxRoutes, minRoutes = 48, 8
	// maxCopies limits how many times as many routes the parts may have together as the whole.
	maxCopies = 4
	// maxChanges is the most entries whose change updates only their own regions.
	maxChanges = 16
)

// entry is a virtual host or a rule, as [divide] sees it.
type entry struct {
	*part
	// key starts every host name, or every path, that the entry can match.
	key string
	// open is true if it can also match texts whose own key is longer.
	open bool
}

// region stands for the texts that start with a prefix, and not with that of another region which is longer.
type region struct {
	prefix string
	parent *region
	// excluded are the prefixes of the regions whose parent it is.
	excluded []string
	// parts are those of all entries that can match one of its texts, in their original order.
	parts []*part
	// limit is the number of routes beyond which the division is made anew.
	limit int
	// table is nil until it has been built for the parts.
	table *table
}

// holds reports whether an entry can match one of the region's texts.
func (r *region) holds(e entry) bool {
	if e.open && strings.HasPrefix(r.prefix, e.key) {
		return true
	}
	return strings.HasPrefix(e.key, r.prefix) && !slices.ContainsFunc(r.excluded, func(p string) bool { return strings.HasPrefix(e.key, p) })
}

// division keeps the regions of a list of entries while the list changes a little, so that a change costs one table.
type division struct {
	entries []entry
	// regions has only one element if the entries are not divided.
	regions []*region
	// size is the number of entries for which the regions were chosen.
	size int
	// directory has the routes, or the table, that lead to the tables with the names in targets.
	directory *part
	targets   []string
}

func (d *division) update(entries []entry) {
	start, end := sameEnds(d.entries, entries)
	changed := slices.Concat(d.entries[start:len(d.entries)-end], entries[start:len(entries)-end])
	d.entries = entries
	if d.regions != nil && len(changed) == 0 {
		return
	}
	if len(d.regions) > 1 && len(changed) <= maxChanges && len(entries) > d.size/2 && d.refill(changed) {
		return
	}
	before := map[string]*region{}
	for _, r := range d.regions {
		before[r.prefix] = r
	}
	d.regions, d.size = divide(entries), len(entries)
	if d.regions == nil {
		d.regions = []*region{{}}
		d.regions[0].fill(entries)
	}
	for _, r := range d.regions {
		r.limit = 2 * max(maxRoutes, r.routes())
		if old := before[r.prefix]; old != nil && slices.Equal(old.excluded, r.excluded) && slices.Equal(old.parts, r.parts) {
			r.table = old.table
		}
	}
}

// retarget records the names of the regions' tables, and reports whether the directory has to be built for them.
func (d *division) retarget() bool {
	if slices.EqualFunc(d.regions, d.targets, func(r *region, name string) bool { return r.table.name == name }) {
		return false
	}
	d.targets = nil
	for _, r := range d.regions {
		d.targets = append(d.targets, r.table.name)
	}
	return true
}

// refill updates the regions that some entries belong to, and reports whether all are within their limits.
func (d *division) refill(changed []entry) bool {
	for _, r := range d.regions {
		if !slices.ContainsFunc(changed, r.holds) {
			continue
		}
		r.fill(d.entries)
		if r.routes() > r.limit {
			return false
		}
	}
	return true
}

func (r *region) fill(entries []entry) {
	r.parts, r.table = nil, nil
	for _, e := range entries {
		if r.holds(e) {
			r.parts = append(r.parts, e.part)
		}
	}
}

func (r *region) routes() (n int) {
	for _, p := range r.parts {
		n += p.routes
	}
	return n
}

// sameEnds returns how many elements two lists have in common at their start, and then at their end.
func sameEnds[T comparable](a, b []T) (start, end int) {
	for start < min(len(a), len(b)) && a[start] == b[start] {
		start++
	}
	for start+end < min(len(a), len(b)) && a[len(a)-1-end] == b[len(b)-1-end] {
		end++
	}
	return start, end
}

// divide returns regions in order of their prefixes, of which the first is empty. It returns nil if the entries are
// too few, or if too many of them belong to several regions.
func divide(entries []entry) []*region {
	total := routesIn(entries)
	if total <= maxRoutes {
		return nil
	}
	sorted := slices.SortedFunc(slices.Values(entries), func(a, b entry) int { return strings.Compare(a.key, b.key) })
	prefixes, _ := cut(sorted, 0)
	if len(prefixes) == 0 {
		return nil
	}
	slices.Sort(prefixes)
	regions := []*region{{}}
	for _, prefix := range prefixes {
		parent := regions[len(regions)-1].owner(prefix)
		parent.excluded = append(parent.excluded, prefix)
		regions = append(regions, &region{prefix: prefix, parent: parent})
	}
	placed := 0
	place := func(e entry, r *region) {
		r.parts = append(r.parts, e.part)
		placed += e.routes
	}
	for _, e := range entries {
		next, found := slices.BinarySearchFunc(regions, e.key, func(r *region, key string) int { return strings.Compare(r.prefix, key) })
		if found {
			next++
		}
		place(e, regions[next-1].owner(e.key))
		for ; e.open && next < len(regions) && strings.HasPrefix(regions[next].prefix, e.key); next++ {
			place(e, regions[next])
		}
		if placed > maxCopies*total {
			return nil
		}
	}
	return regions
}

// owner returns the region of a text. r must be the last region whose prefix does not sort after the text.
func (r *region) owner(text string) *region {
	for !strings.HasPrefix(text, r.prefix) {
		r = r.parent
	}
	return r
}

func routesIn(entries []entry) (routes int) {
	for _, e := range entries {
		routes += e.routes
	}
	return routes
}

// cut returns the prefixes that get a region, and how many routes are in none of these. The entries are in order, and
// their keys agree in the first depth bytes.
func cut(entries []entry, depth int) (prefixes []string, left int) {
	left = routesIn(entries)
	if left <= maxRoutes {
		return nil, left
	}
	for len(entries) > 0 {
		first := entries[0].key
		n := 1
		if len(first) <= depth {
			entries = entries[1:]
			continue
		}
		for n < len(entries) && entries[n].key[depth] == first[depth] {
			n++
		}
		longer, rest := cut(entries[:n], depth+1)
		prefixes = append(prefixes, longer...)
		left -= routesIn(entries[:n])
		if rest >= minRoutes {
			prefixes = append(prefixes, first[:depth+1])
		} else {
			left += rest
		}
		entries = entries[n:]
	}
	return prefixes, left
}
