package dns

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
)

// scaleFixture is a server whose services have ten endpoints in each of their clusters.
type scaleFixture struct {
	*fixture
	s       *Server
	watch   *catalog.Watch
	worker  *worker
	queries [][]byte // an A query for each service
	out     []byte
	changes int
}

func scaledName(i int) catalog.ServiceName {
	return catalog.ServiceName{Namespace: fmt.Sprint("ns", i%100), Name: fmt.Sprint("svc", i)}
}

// scaledRecords returns the records of one cluster. The first cluster is the server's own.
func scaledRecords(cluster, services int) (region string, records []catalog.Record) {
	region = fmt.Sprint("region", cluster)
	if cluster == 0 {
		region = ownLocality.Region
	}
	name := fmt.Sprint("cluster", cluster)
	records = []catalog.Record{{Cluster: &catalog.Cluster{Name: name}}}
	for i := range services {
		endpoints := make([]catalog.Endpoint, 10)
		for j := range endpoints {
			n := (cluster*services+i)*10 + j
			endpoints[j] = catalog.Endpoint{
				ID: "0123456789"[j : j+1], Address: netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)}),
				Zone: "abc"[j%3 : j%3+1], Weight: 1, Health: catalog.Healthy,
			}
		}
		records = append(records, set(name, scaledName(i), endpoints...))
	}
	return region, records
}

type catalogSize struct{ clusters, services int }

func newScaleFixture(tb testing.TB, size catalogSize) *scaleFixture {
	clusters, services := size.clusters, size.services
	z := &scaleFixture{fixture: &fixture{t: tb, cat: catalog.New(ownLocality.Region, "elsewhere"), seq: map[string]uint64{}}}
	for cluster := range clusters {
		region, records := scaledRecords(cluster, services)
		z.region(region, records...)
	}
	z.s = z.server(noRateLimit)
	z.watch = z.cat.Watch()
	z.watch.Take()
	z.worker = z.s.newWorker(&stats{})
	for i := range services {
		name := scaledName(i)
		packet, err := new(mdns.Msg).SetQuestion(name.Name+"."+name.Namespace+".svc.clusterset.local.", mdns.TypeA).Pack()
		if err != nil {
			tb.Fatal(err)
		}
		z.queries = append(z.queries, packet)
	}
	return z
}

func (z *scaleFixture) update() { z.s.apply(z.watch.Take(), epoch) }

func (z *scaleFixture) query(service int) []byte {
	z.out = z.worker.answer(z.queries[service], peer{from: netip.AddrFrom4([4]byte{10, 0, 0, 1})}, z.out[:0])
	return z.out
}

func (z *scaleFixture) queryAll() {
	for i := range z.queries {
		z.query(i)
	}
}

func (z *scaleFixture) tables() int { return maxTables - int(z.s.tableBudget.left.Load()) }

// changeHealth lets an endpoint fail, or recover if it has just failed. Each failure is in another
// service. The change is gossiped, answered and confirmed. A recovery includes the last step of its ramp.
func (z *scaleFixture) changeHealth() {
	service := z.changes / 2 * 7919 % len(z.queries) // a prime stride scatters the changes over the services
	health := []catalog.Health{catalog.Unhealthy, catalog.Healthy}[z.changes%2]
	z.changes++
	key := catalog.SetKey{Cluster: "cluster0", Service: scaledName(service)}
	change := catalog.HealthChange{
		Service:  key.Service,
		Endpoint: "0",
		Health:   health,
		Version:  catalog.HealthVersion{Epoch: 1, Tenure: 1, Seq: uint64(z.changes)},
	}
	z.cat.ApplyHealth(catalog.HealthDelta{Cluster: key.Cluster, Changes: []catalog.HealthChange{change}}, epoch)
	z.update()
	z.query(service)
	if got := z.s.index.named(key.Service).service.Backends; got[len(got)-1].Health[0] != health {
		z.t.Fatalf("DNS did not receive the health change of %s", key.Service)
	}
	z.upsert(ownLocality.Region, catalog.Record{Cluster: &catalog.Cluster{Name: key.Cluster, Confirmed: change.Version}},
		catalog.Record{Health: &catalog.HealthTable{SetKey: key, Health: map[string]catalog.Health{"0": health}}})
	z.update()
	z.s.stepRamps(epoch.Add(time.Minute))
	z.query(service)
}

// Only a queried service gets a table of prepared answers, and it loses the table when queries stop. Unknown names use no memory.
func TestAnswersArePreparedOnlyForQueriedNames(t *testing.T) {
	z := newScaleFixture(t, catalogSize{clusters: 1, services: 50})
	if n := z.tables(); n != 0 {
		t.Errorf("%d tables before the first query", n)
	}
	const queried = 7 // any of the services
	z.query(queried)
	for i := range 100 {
		addresses(t, z.s, fmt.Sprintf("unknown%d.ns%d.svc.clusterset.local.", i, i), "10.0.0.1")
	}
	if n, names := z.tables(), z.s.index.services.taken; n != 1 || names != 50 {
		t.Errorf("%d tables and %d names after queries for one of 50 services and for unknown names, want 1 and 50", n, names)
	}
	z.s.sweep() // clears the mark that the table was used
	z.s.sweep() // drops it
	if p := z.s.index.named(scaledName(queried)); z.tables() != 0 || p.recordSets != nil || p.newest.Load() != nil {
		t.Errorf("an unused service keeps its answers: %d tables, %d record sets", z.tables(), len(p.recordSets))
	}
}

// The budget allows two tables of prepared answers, and five services are queried.
func TestQueriesAreAnsweredWhenNoMoreTablesFit(t *testing.T) {
	z := newScaleFixture(t, catalogSize{clusters: 1, services: 5})
	z.s.tableBudget.left.Store(2)
	for i := range z.queries {
		// The sender is outside the endpoints' subnet, so it gets a whole locality.
		if r := unpack(t, askRaw(z.s, z.queries[i], "10.9.0.1", overUDP)); len(r.Answer) != 4 { // four of the ten endpoints are in the client's zone
			t.Errorf("service %d: want 4 addresses, got %v", i, r)
		}
	}
	if left := z.s.tableBudget.left.Load(); left != 0 {
		t.Errorf("room for %d more tables, want 0", left)
	}
}

// Service 1 keeps its prepared answers when a policy of service 0 changes, and when the catalog only reports that anything may
// have changed.
func TestChangeDiscardsOnlyTheAnswersThatItAffects(t *testing.T) {
	for name, change := range map[string]func(*scaleFixture){
		"a policy": func(z *scaleFixture) {
			z.upsert(ownLocality.Region, object(catalog.KindPolicy, scaledName(0).String(), `{"overprovisioningPercent":200}`))
			z.update()
		},
		"an mTLS policy": func(z *scaleFixture) {
			z.upsert(ownLocality.Region, object(catalog.KindMTLS, scaledName(0).String(), `{}`))
			z.update()
		},
		"too many services to list": func(z *scaleFixture) { z.s.apply(catalog.Changes{All: true}, epoch) },
	} {
		z := newScaleFixture(t, catalogSize{clusters: 2, services: 20})
		z.queryAll()
		before := z.s.index.named(scaledName(1)).newest.Load()
		change(z)
		z.queryAll()
		if z.s.index.named(scaledName(1)).newest.Load() != before {
			t.Errorf("%s: the table of an unaffected service was built again", name)
		}
	}
}

// A change allocates about as often among 1,000 services as among 20: at most 20% and 10 allocations more.
func TestAllocationsOfAChangeDoNotGrowWithTheZone(t *testing.T) {
	small := newScaleFixture(t, catalogSize{clusters: 1, services: 20})
	large := newScaleFixture(t, catalogSize{clusters: 1, services: 1000})
	small.queryAll()
	large.queryAll()
	for name, change := range map[string]func(*scaleFixture){
		"a health change": (*scaleFixture).changeHealth,
		"a new order of the regions": func(z *scaleFixture) {
			z.changes++ // b is nearer and farther than a in turn
			z.cat.SetReachability(catalog.Reachability{RTT: map[string]time.Duration{"a": 1, "b": time.Duration(z.changes % 2 * 2)}}, epoch)
			z.update()
		},
	} {
		base := testing.AllocsPerRun(19, func() { change(small) })
		if got := testing.AllocsPerRun(19, func() { change(large) }); got > 1.2*base+10 {
			t.Errorf("%s: %v allocations among 1,000 services, %v among 20", name, got, base)
		}
	}
}

func BenchmarkHealthChange(b *testing.B) {
	for _, size := range []catalogSize{{clusters: 1, services: 1000}, {clusters: 1, services: 100_000}, {clusters: 100, services: 100}} {
		b.Run(fmt.Sprintf("clusters=%d/services=%d", size.clusters, size.services), func(b *testing.B) {
			if testing.Short() {
				size.services = 10
			}
			z := newScaleFixture(b, size)
			z.queryAll()
			b.ReportAllocs()
			for b.Loop() {
				z.changeHealth()
			}
		})
	}
}

// BenchmarkLoad loads a catalog and indexes it for DNS, as a replica does when it starts.
func BenchmarkLoad(b *testing.B) {
	for _, size := range []catalogSize{{clusters: 1, services: 20_000}, {clusters: 100, services: 1000}} {
		b.Run(fmt.Sprintf("clusters=%d/services=%d", size.clusters, size.services), func(b *testing.B) {
			if testing.Short() {
				size.services = 10
			}
			regions := map[string][]catalog.Record{}
			for cluster := range size.clusters {
				region, records := scaledRecords(cluster, size.services)
				regions[region] = records
			}
			b.ReportAllocs()
			for b.Loop() {
				f := &fixture{t: b, cat: catalog.New(ownLocality.Region, ownLocality.Region), seq: map[string]uint64{}}
				s := f.server()
				apply := f.follow(s)
				for region, records := range regions {
					f.region(region, records...)
					apply(0)
				}
			}
		})
	}
}
