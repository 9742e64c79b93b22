package catalog

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/access"
)

// sizedCatalog has the same services and policies in every cluster of region east.
type sizedCatalog struct {
	*Catalog
	size     catalogSize
	sequence uint64
}

type catalogSize struct {
	clusters, services, policies int
}

func sizedName(i int) ServiceName { return ServiceName{"shop", fmt.Sprint("service-", i)} }

func newSizedCatalog(tb testing.TB, size catalogSize) *sizedCatalog {
	c := &sizedCatalog{Catalog: New("west", "west"), size: size}
	if err := c.Reset(c.snapshot(), t0); err != nil {
		tb.Fatal(err)
	}
	return c
}

// snapshot returns the next version of the region, with the same content in new memory.
func (c *sizedCatalog) snapshot() Snapshot {
	c.sequence++
	s := Snapshot{Region: "east", Version: Version{Epoch: 1, Seq: c.sequence}}
	for i := range c.size.clusters {
		cluster := fmt.Sprint("e", i)
		s.Records = append(s.Records, Record{Cluster: &Cluster{Name: cluster}})
		for j := range c.size.services {
			one := set(cluster, "a", "b")
			one.Service = sizedName(j)
			s.Records = append(s.Records, Record{Set: one})
		}
	}
	for i := range c.size.policies {
		s.Records = append(s.Records, jsonRecord(string(KindPolicy), sizedName(i).String(), Policy{}), jsonRecord(string(KindMTLS), sizedName(i).String(), MTLS{}))
	}
	return s
}

func (c *sizedCatalog) upsert(records ...Record) {
	c.sequence++
	if err := c.Apply(Delta{Region: "east", Version: Version{Epoch: 1, Seq: c.sequence}, Upserts: records}, t0); err != nil {
		panic(err)
	}
}

// write stores the next version of an object.
func (c *sizedCatalog) write(r Record) {
	r.Object.Version.Generation = c.sequence
	c.upsert(r)
}

// changeHealth gossips a health change, and confirms it.
func (c *sizedCatalog) changeHealth() {
	version := HealthVersion{Epoch: 1, Tenure: 1, Seq: c.sequence}
	change := HealthChange{sizedName(0), "a", []Health{Healthy, Unhealthy}[c.sequence%2], version}
	c.ApplyHealth(HealthDelta{Cluster: "e0", Changes: []HealthChange{change}}, t0)
	c.upsert(Record{Cluster: &Cluster{Name: "e0", Confirmed: change.Version}},
		Record{Health: &HealthTable{SetKey{"e0", change.Service}, map[string]Health{"a": change.Health}}})
}

// sizedOperations are changes whose cost must not depend on the size of the catalog.
var sizedOperations = map[string]func(*sizedCatalog){
	"health change": (*sizedCatalog).changeHealth,
	"set change": func(c *sizedCatalog) {
		one := set("e0", "a")
		one.Service = sizedName(0)
		c.upsert(Record{Set: one})
	},
	"round-trip time": func(c *sizedCatalog) {
		c.SetReachability(Reachability{RTT: map[string]time.Duration{"east": time.Millisecond}}, t0)
	},
	"silent region": func(c *sizedCatalog) {
		c.SetReachability(Reachability{Regions: map[string]Reach{"east": Silent}}, t0)
		c.SetReachability(Reachability{}, t0)
	},
	"unrelated object": func(c *sizedCatalog) { c.upsert(jsonRecord(string(KindGate), "gate", Gate{})) },
	"policy": func(c *sizedCatalog) {
		c.write(jsonRecord(string(KindPolicy), sizedName(0).String(), Policy{OverprovisioningPercent: 100 + uint32(c.sequence)}))
	},
	"access policy": func(c *sizedCatalog) {
		c.write(jsonRecord(string(KindAccessPolicy), "other/a", access.Policy{DefaultDeny: c.sequence%2 == 0}))
	},
	"cluster's policy": func(c *sizedCatalog) {
		policy := ClusterPolicy{Service: "other", CreatedAt: t0.Add(time.Duration(c.sequence))}
		c.write(jsonRecord(string(KindClusterPolicy), "e0/shop/other", policy))
	},
	"advance": func(c *sizedCatalog) { c.Advance(t0) },
}

// A small change must allocate about as much in a catalog that is 50 times as large. The margin allows for noise.
func TestAllocationsDoNotGrowWithTheCatalog(t *testing.T) {
	small := newSizedCatalog(t, catalogSize{clusters: 1, services: 10, policies: 10})
	large := newSizedCatalog(t, catalogSize{clusters: 1, services: 500, policies: 500})
	for name, operation := range sizedOperations {
		base := testing.AllocsPerRun(20, func() { operation(small) })
		if got := testing.AllocsPerRun(20, func() { operation(large) }); got > 1.2*base+5 {
			t.Errorf("%s: %v allocations among 500 services and policies, %v among 10", name, got, base)
		}
	}
}

// A reader that is further behind than the journal reaches gets all objects, and one that is not gets only the changes.
func TestJournalIsLimited(t *testing.T) {
	c := newSizedCatalog(t, catalogSize{clusters: 1, policies: maxNoted})
	first := c.ObjectsSince(ObjectRevision{})
	sizedOperations["policy"](c)
	if got := c.ObjectsSince(first.Revision); got.All || got.Conditions || len(got.Keys) != 1 || len(got.Winners) != 1 {
		t.Errorf("after one write the journal has %d keys (all: %t, conditions: %t)", len(got.Keys), got.All, got.Conditions)
	}
	if got := c.ObjectsSince(ObjectRevision{}); !got.All || len(got.Winners) != 2*maxNoted || len(c.journal.keys) > maxNoted {
		t.Errorf("a new reader gets %d objects (all: %t), and the journal keeps %d keys", len(got.Winners), got.All, len(c.journal.keys))
	}
}

// A change in one of a service's 100 clusters must not rebuild the other 99 backends, which would take far more than 10 allocations.
func TestChangeInOneClusterReusesTheOtherBackends(t *testing.T) {
	single := newSizedCatalog(t, catalogSize{clusters: 1, services: 1})
	shared := newSizedCatalog(t, catalogSize{clusters: 100, services: 1})
	for _, name := range []string{"health change", "set change"} {
		base := testing.AllocsPerRun(20, func() { sizedOperations[name](single) })
		if got := testing.AllocsPerRun(20, func() { sizedOperations[name](shared) }); got > base+10 {
			t.Errorf("%s: %v allocations in a service of 100 clusters, %v in a service of one", name, got, base)
		}
	}
}

// A new snapshot differs from the previous one in a single address of service 0. No other service may be rebuilt or reported.
func TestResetReportsOnlyTheServicesThatChanged(t *testing.T) {
	c := newSizedCatalog(t, catalogSize{clusters: 2, services: 20, policies: 5})
	w, before := c.Watch(), c.Service(sizedName(1))
	defer w.Close()
	w.Take()
	s := c.snapshot()
	firstSet := s.Records[1].Set // record 0 is its cluster
	firstSet.Endpoints[0].Address = netip.MustParseAddr("192.0.2.1")
	if err := c.Reset(s, t0); err != nil {
		t.Fatal(err)
	}
	if got := w.Take(); got.All || len(got.Services) != 1 || got.Services[0] != sizedName(0) {
		t.Errorf("the watch reports %+v, want only %s", got, sizedName(0))
	}
	if c.Service(sizedName(1)) != before {
		t.Error("an unchanged service was rebuilt")
	}
}

// A watch lists changed services by name, up to maxNoted or half of the catalog, whichever is more. Beyond that it reports All.
func TestWatchListsUpToHalfOfALargeCatalog(t *testing.T) {
	c := newSizedCatalog(t, catalogSize{clusters: 1, services: 2*maxNoted + 100})
	w := c.Watch()
	defer w.Close()
	w.Take()
	c.upsert(c.snapshotOfSets()[:maxNoted+1]...)
	if got := w.Take(); got.All || len(got.Services) != maxNoted+1 {
		t.Errorf("the watch reports %d services (all: %v), want %d", len(got.Services), got.All, maxNoted+1)
	}
	c.upsert(c.snapshotOfSets()...)
	if got := w.Take(); !got.All {
		t.Errorf("the watch lists %d services, want all", len(got.Services))
	}
}

func (c *sizedCatalog) snapshotOfSets() []Record {
	s, _ := c.Snapshot("east")
	return s.Records[c.size.clusters:]
}

func BenchmarkOperations(b *testing.B) {
	for _, size := range []catalogSize{
		{clusters: 1, services: 1000},
		{clusters: 1, services: 100_000, policies: 2000},
		{clusters: 100, services: 10},
	} {
		if testing.Short() && size.services > 1000 {
			continue
		}
		c := newSizedCatalog(b, size)
		for name, operation := range sizedOperations {
			b.Run(fmt.Sprintf("%s/clusters=%d/services=%d", name, size.clusters, size.services), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					operation(c)
				}
			})
		}
	}
}
