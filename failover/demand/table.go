package demand

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/demandpb"
)

// lifetime is how long the reported demand of a region counts after the region is out. It covers the time until its users have
// arrived elsewhere, and are measured there.
const lifetime = time.Minute

// table has a replica's copy of what each region has published, and keeps the sums in the catalog.
type table struct {
	// set is [catalog.Catalog.SetDemand].
	set func(map[catalog.ServiceName][]catalog.Demand)

	mu      sync.Mutex
	regions map[string]*regionCopy
	// changed has the services whose sums the catalog lacks until the next [table.flush].
	changed map[catalog.ServiceName]bool
}

type regionCopy struct {
	cursor *demandpb.Cursor
	// current is when the region's leader last answered, or when its clients were last assumed to run.
	current  time.Time
	services map[catalog.ServiceName][]catalog.Demand
	size     int
}

func newTable(set func(map[catalog.ServiceName][]catalog.Demand)) *table {
	return &table{set: set, regions: map[string]*regionCopy{}, changed: map[catalog.ServiceName]bool{}}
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
	c := t.regions[region]
	switch {
	case asked.GetRun() != p.GetCursor().GetRun():
		c = t.newCopy(region)
	case c == nil || c.cursor.GetRun() != asked.GetRun(): // it expired during the request, so the changes lack their base
		return
	}
	c.cursor = p.GetCursor()
	c.current = now
	t.replace(c, p.GetServices())
}

// adopt takes another replica's copy of a region, unless there is one already.
func (t *table) adopt(region string, services []*demandpb.ServiceRates, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.regions[region] == nil {
		c := t.newCopy(region)
		c.current = now
		t.replace(c, services)
	}
}

func (t *table) newCopy(region string) *regionCopy {
	t.forget(region)
	t.regions[region] = &regionCopy{cursor: &demandpb.Cursor{}, services: map[catalog.ServiceName][]catalog.Demand{}}
	return t.regions[region]
}

func (t *table) forget(region string) {
	if c := t.regions[region]; c != nil {
		for name := range c.services {
			t.changed[name] = true
		}
	}
	delete(t.regions, region)
}

// replace sets the demand of some services in the copy of a region.
func (t *table) replace(c *regionCopy, services []*demandpb.ServiceRates) {
	for _, s := range services {
		var list []catalog.Demand
		name, valid := decode(s, func(k key, rate float64, problem string) {
			list = append(list, catalog.Demand{Client: k.client, Version: k.version, RequestsPerSecond: uint32(rate), Source: k.source, Problem: problem})
		})
		if valid {
			c.set(name, list)
			t.changed[name] = true
		}
	}
}

func (c *regionCopy) set(name catalog.ServiceName, list []catalog.Demand) {
	c.size -= len(c.services[name])
	delete(c.services, name)
	if len(list) > 0 && c.size+len(list) <= maxKeys {
		c.size += len(list)
		c.services[name] = list
	}
}

// expire forgets what no longer counts. reach has the regions whose demand is needed.
//
// A region whose leader does not answer keeps its demand, because its clients go on calling. Only a region that is out loses its
// reported demand. Its queried demand stays, like a declared one, and the queries of the other regions allow for that.
func (t *table) expire(reach map[string]catalog.Reach, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	isReported := func(d catalog.Demand) bool { return d.Source == catalog.Reported }
	for region, c := range t.regions {
		switch state, needed := reach[region]; {
		case needed && state != catalog.Out:
			c.current = now
		case now.Sub(c.current) < lifetime:
		case needed:
			for name, list := range c.services {
				if slices.ContainsFunc(list, isReported) {
					c.set(name, slices.DeleteFunc(list, isReported))
					c.cursor = &demandpb.Cursor{}
					t.changed[name] = true
				}
			}
		default:
			t.forget(region)
		}
	}
}

// flush gives the catalog the demand of the services that have changed. Several regions can report the clients of one locality,
// because a client may use the replicas of another region.
func (t *table) flush() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.changed) == 0 {
		return
	}
	compare := func(a, b catalog.Demand) int {
		return cmp.Or(a.Client.Compare(b.Client), a.Version.Compare(b.Version), cmp.Compare(a.Source, b.Source))
	}
	sums := make(map[catalog.ServiceName][]catalog.Demand, len(t.changed))
	for name := range t.changed {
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
	clear(t.changed)
	t.set(sums)
}

func (t *table) has(region string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.regions[region] != nil
}

// of returns what a region has published.
func (t *table) of(region string) (rates, notes) {
	t.mu.Lock()
	defer t.mu.Unlock()
	published, noted := rates{}, notes{}
	if c := t.regions[region]; c != nil {
		for name, list := range c.services {
			for _, d := range list {
				k := key{name, d.Version, d.Client, d.Source}
				published[k] = float64(d.RequestsPerSecond)
				if d.Source != catalog.Reported {
					noted[k] = d.Problem
				}
			}
		}
	}
	return published, noted
}
