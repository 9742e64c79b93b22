package live

import (
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
)

// entry is a service with its counts. It never changes.
type entry struct {
	*catalog.Service
	name               string
	healthy, endpoints uint32
}

func newEntry(s *catalog.Service, cond *catalog.Conditions) *entry {
	e := &entry{Service: s, name: s.Name.String()}
	for i := range s.Backends {
		e.healthy += healthyIn(&s.Backends[i], cond)
		e.endpoints += uint32(len(s.Backends[i].Health))
	}
	return e
}

// healthyIn counts the healthy endpoints of a cluster. A region that is out has none, whatever it
// last reported.
func healthyIn(b *catalog.Backend, cond *catalog.Conditions) (healthy uint32) {
	if cond.Reach[b.Region] == catalog.Out {
		return 0
	}
	for _, h := range b.Health {
		if h == catalog.Healthy {
			healthy++
		}
	}
	return healthy
}

// isStandby reports whether an endpoint with this health fails its check on purpose, because its region is not the primary.
func isStandby(b *catalog.Backend, h catalog.Health) bool {
	return b.Role == catalog.NotPrimary && h == catalog.Unhealthy
}

// expectedIn counts the endpoints of a cluster without its standbys.
func expectedIn(b *catalog.Backend) (expected uint32) {
	for _, h := range b.Health {
		if !isStandby(b, h) {
			expected++
		}
	}
	return expected
}

// index is a copy of the catalog's services that is updated by its changes.
type index struct {
	cond    *catalog.Conditions
	entries map[catalog.ServiceName]*entry
	// sorted has the entries in order. It is nil after a service was added or removed, and is
	// sorted again only when a stream needs it.
	sorted []*entry
	// healthy and total count the endpoints by cluster.
	healthy, total map[string]uint32
	history        history
	cached         *snapshot
}

// snapshot is the state of an index at one time. It never changes.
type snapshot struct {
	cond     *catalog.Conditions
	entries  []*entry
	services []*catalog.Service
	healthy  map[string]uint32
	total    map[string]uint32
	history  history
}

func (x *index) update(c *catalog.Catalog, changes catalog.Changes, now time.Time) {
	before := x.cond
	x.cond = c.Conditions()
	x.cached = nil
	if before != nil {
		x.history.compareRegions(before, x.cond, now)
	}
	if before == nil || changes.All || !sameOutages(before, x.cond) {
		x.rebuild(c.Services(), now)
		return
	}
	for _, name := range changes.Services {
		x.replace(name, c.Service(name), now)
	}
}

// sameOutages reports whether the same regions are out. The counts depend on no other condition.
func sameOutages(a, b *catalog.Conditions) bool {
	for _, regions := range []map[string]catalog.Reach{a.Reach, b.Reach} {
		for region := range regions {
			if (a.Reach[region] == catalog.Out) != (b.Reach[region] == catalog.Out) {
				return false
			}
		}
	}
	return true
}

func (x *index) rebuild(services []*catalog.Service, now time.Time) {
	old := x.entries
	x.entries = make(map[catalog.ServiceName]*entry, len(services))
	x.sorted = nil
	x.healthy = map[string]uint32{}
	x.total = map[string]uint32{}
	for _, s := range services {
		if before := old[s.Name]; before != nil && before.Service != s {
			x.history.compareEndpoints(before.Service, s, now)
		}
		x.sorted = append(x.sorted, x.add(s))
	}
}

func (x *index) add(s *catalog.Service) *entry {
	for i := range s.Backends {
		x.healthy[s.Backends[i].Set.Cluster] += healthyIn(&s.Backends[i], x.cond)
		x.total[s.Backends[i].Set.Cluster] += expectedIn(&s.Backends[i])
	}
	x.entries[s.Name] = newEntry(s, x.cond)
	return x.entries[s.Name]
}

// replace stores the new state of a service, which is nil if it is gone.
func (x *index) replace(name catalog.ServiceName, s *catalog.Service, now time.Time) {
	before := x.entries[name]
	if before != nil {
		for i := range before.Backends {
			x.healthy[before.Backends[i].Set.Cluster] -= healthyIn(&before.Backends[i], x.cond)
			x.total[before.Backends[i].Set.Cluster] -= expectedIn(&before.Backends[i])
		}
		delete(x.entries, name)
	}
	if s == nil {
		x.sorted = nil
		return
	}
	if before != nil {
		x.history.compareEndpoints(before.Service, s, now)
	}
	e := x.add(s)
	if i, found := slices.BinarySearchFunc(x.sorted, name, compareName); found {
		x.sorted[i] = e
	} else {
		x.sorted = nil
	}
}

func compareName(e *entry, name catalog.ServiceName) int { return e.Name.Compare(name) }

// snapshot returns nil before the first update.
func (x *index) snapshot() *snapshot {
	if x.cached != nil || x.cond == nil {
		return x.cached
	}
	if x.sorted == nil {
		x.sorted = slices.SortedFunc(maps.Values(x.entries), func(a, b *entry) int { return a.Name.Compare(b.Name) })
	}
	x.cached = &snapshot{cond: x.cond, entries: slices.Clone(x.sorted), healthy: maps.Clone(x.healthy), total: maps.Clone(x.total), history: x.history}
	x.cached.services = make([]*catalog.Service, len(x.sorted))
	for i, e := range x.sorted {
		x.cached.services[i] = e.Service
	}
	return x.cached
}

func (s *snapshot) find(name catalog.ServiceName) *entry {
	if i, found := slices.BinarySearchFunc(s.entries, name, compareName); found {
		return s.entries[i]
	}
	return nil
}
