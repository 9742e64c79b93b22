package demand

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/api/demandpb"
)

// lifetime is how long the demand of a region counts after its leader last answered. It covers an election, and the
// time until the users of a lost region have arrived elsewhere and are measured there.
const lifetime = time.Minute

// table has a replica's copy of what each region has published, and keeps the sums in the catalog.
type table struct {
	// set is [catalog.Catalog.SetDemand].
	set func(map[catalog.ServiceName][]catalog.Demand)

	mu      sync.Mutex
	regions map[string]*regionCopy
}

type regionCopy struct {
	cursor   *demandpb.Cursor
	heard    time.Time
	services map[catalog.ServiceName][]catalog.Demand
	size     int
}

func newTable(set func(map[catalog.ServiceName][]catalog.Demand)) *table {
	return &table{set: set, regions: map[string]*regionCopy{}}
}

func (t *table) cursor(region string) *demandpb.Cursor {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.regions[region]; c != nil {
		return c.cursor
	}
	return &demandpb.Cursor{}
}

// apply takes the answer of a region's leader to a request with the given cursor.
func (t *table) apply(region string, asked *demandpb.Cursor, p *demandpb.Published, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var changed []catalog.ServiceName
	c := t.regions[region]
	if asked.GetRun() != p.GetCursor().GetRun() {
		if c != nil {
			changed = slices.Collect(maps.Keys(c.services))
		}
		c = &regionCopy{services: map[catalog.ServiceName][]catalog.Demand{}}
		t.regions[region] = c
	}
	if c == nil { // it expired during the request, so the changes lack their base
		return
	}
	c.cursor = p.GetCursor()
	c.heard = now
	for _, s := range p.GetServices() {
		var list []catalog.Demand
		name, valid := decode(s, func(k key, rate float64) {
			list = append(list, catalog.Demand{Client: k.client, Version: k.version, RequestsPerSecond: uint32(rate)})
		})
		if !valid {
			continue
		}
		c.size -= len(c.services[name])
		delete(c.services, name)
		if len(list) > 0 && c.size+len(list) <= maxKeys {
			c.size += len(list)
			c.services[name] = list
		}
		changed = append(changed, name)
	}
	t.update(changed)
}

// expire forgets the regions that have not answered since a given time.
func (t *table) expire(before time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var changed []catalog.ServiceName
	for region, c := range t.regions {
		if !c.heard.After(before) {
			changed = slices.AppendSeq(changed, maps.Keys(c.services))
			delete(t.regions, region)
		}
	}
	t.update(changed)
}

// update gives the catalog the demand of some services. Several regions can report the clients of one locality,
// because a client may use the replicas of another region.
func (t *table) update(names []catalog.ServiceName) {
	if len(names) == 0 {
		return
	}
	compare := func(a, b catalog.Demand) int { return cmp.Or(a.Client.Compare(b.Client), a.Version.Compare(b.Version)) }
	sums := make(map[catalog.ServiceName][]catalog.Demand, len(names))
	for _, name := range names {
		var list []catalog.Demand
		for _, c := range t.regions {
			for _, d := range c.services[name] {
				if i, found := slices.BinarySearchFunc(list, d, compare); found {
					list[i].RequestsPerSecond = min(maxRate, list[i].RequestsPerSecond+d.RequestsPerSecond)
				} else {
					list = slices.Insert(list, i, d)
				}
			}
		}
		sums[name] = list
	}
	t.set(sums)
}

// of returns what a region has published.
func (t *table) of(region string) rates {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := rates{}
	if c := t.regions[region]; c != nil {
		for name, list := range c.services {
			for _, d := range list {
				out[key{name, d.Version, d.Client}] = float64(d.RequestsPerSecond)
			}
		}
	}
	return out
}
