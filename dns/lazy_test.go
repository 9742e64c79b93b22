package dns

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/test/support/await"
)

// changeAtRandom makes one change of the fixture that can affect answers or ramps.
func (f *fixture) changeAtRandom(r *rand.Rand, step uint64) {
	pick := func(values ...string) string { return values[r.IntN(len(values))] }
	write := func(kind catalog.ObjectKind, name, spec string) {
		o := object(kind, name, spec)
		o.Object.Version.Generation = step + 1
		o.Object.Deleted = r.IntN(3) == 0
		f.upsert("us-west", o)
	}
	region := pick("us-west", "eu-central", "asia-east")
	switch r.IntN(8) {
	case 0, 1:
		f.cat.ApplyHealth(catalog.HealthDelta{Cluster: "us-west-1", Changes: []catalog.HealthChange{{
			Service: checkoutService, Endpoint: pick("10.1.0.1", "10.1.0.2", "10.1.0.3"),
			Health:  []catalog.Health{catalog.Healthy, catalog.Unhealthy}[r.IntN(2)],
			Version: catalog.HealthVersion{Epoch: 1, Tenure: 1, Seq: step + 1},
		}}}, epoch)
	case 2:
		f.cat.SetReachability(catalog.Reachability{
			Regions:  map[string]catalog.Reach{region: catalog.Reach(r.IntN(4))},
			Isolated: r.IntN(4) == 0,
		}, epoch)
	case 3:
		write(catalog.KindEvacuation, region, fmt.Sprintf(`{"region":%q,"started":%q,"duration":"1h"}`, region, epoch.Format(time.RFC3339)))
	case 4, 5:
		write(catalog.KindPolicy, pick(catalog.DefaultPolicy, checkoutService.String(), europeOnlyService.String(), dbService.String()),
			pick(`{"failoverRegions":["us-west"]}`, `{"weights":{"us-west/a":0,"eu-central":1}}`, `{"ramp":"0s"}`,
				`{"regionOrder":["asia-east"],"ramp":"5s"}`))
	case 6:
		f.upsert(region, set(region+"-1", europeOnlyService, ep("10.9.0.1", pick("a", "b"))))
	case 7:
		f.apply(catalog.Delta{Region: region, Deletes: []catalog.RecordKey{catalog.RecordKey("set/" + region + "-1/shop/catalog")}})
	}
}

// The server updates only what a change affects. After each random change, its answers and ramps (gradual increases of traffic)
// must equal those of a new reference server, for which the test advances the ramp of every service itself.
func TestLazyAnswersEqualThoseOfAFullRebuild(t *testing.T) {
	for seed := range uint64(8) {
		r := rand.New(rand.NewPCG(seed, 0))
		f := newFixture(t)
		s := f.server()
		watch := f.cat.Watch()
		var ramps locality.SparseRamps
		previous := map[catalog.ServiceName]locality.Input{}
		for step := range uint64(80) {
			now := epoch.Add(time.Duration(step) * time.Second) // every ramp has a step due

			// The server under test applies only the reported changes. One time in ten, it is told that anything may have changed.
			changes := watch.Take()
			changes.All = r.IntN(10) == 0
			s.apply(changes, now)
			s.stepRamps(now)

			// The reference is built from scratch.
			reference := f.server()
			for _, name := range []catalog.ServiceName{checkoutService, europeOnlyService, dbService} {
				service := f.cat.Service(name)
				input := locality.Input{Service: service, Conditions: f.cat.Conditions()}
				factors, _ := ramps.Step(now, previous[name], input)
				previous[name] = input
				if service != nil {
					reference.index.set(name, newPrepared(service, nil, factors, reference.ttl, &reference.tallyIndex))
				}
				if got := s.Ramp(name); !maps.Equal(got, factors) {
					t.Fatalf("seed %d, step %d: %s ramps with %v, want %v", seed, step, name, got, factors)
				}
				if r.IntN(2) == 0 { // so that some names are first queried in the middle of a ramp
					m := new(mdns.Msg).SetQuestion(name.Name+".shop.svc.clusterset.local.", mdns.TypeSRV)
					client := fmt.Sprintf("10.%d.0.9", 1+r.IntN(3))
					m.SetEdns0(usualUDPSize, false)
					checkRecords(t, fmt.Sprintf("seed %d, step %d, %s: answer", seed, step, name), ask(t, s, m, client).Answer,
						formatRecords(ask(t, reference, m, client).Answer))
				}
			}
			f.changeAtRandom(r, step)
		}
	}
}

// A query that began before a policy changed must not leave a table with the old policy behind.
func TestSlowQueryDoesNotKeepAnOldPolicy(t *testing.T) {
	f := newFixture(t)
	s := f.server()
	applyChangesAt := f.follow(s)
	before := s.snapshot.Load()
	setCheckoutPolicy(f, `{"failoverRegions":["asia-east"]}`)
	applyChangesAt(0)
	// The slow query now builds the table for the replica's own locality, from the snapshot that it loaded earlier.
	s.index.named(checkoutService).build(before, tableKey(before.clients.own.at), s.tableBudget)
	if got := addresses(t, s, svc, westClient); !slices.Equal(got, []string{"10.3.0.1"}) {
		t.Errorf("answer %v, want the endpoint in asia-east", got)
	}
}

// A service gains a region, whose traffic then ramps up gradually. The server must end the ramp on its own timer, without another
// change of the catalog.
func TestRunningServerFinishesARamp(t *testing.T) {
	f := newFixture(t)
	var elapsed atomic.Int64
	s := f.run(func(c *Config) { c.Clock = func() time.Time { return epoch.Add(time.Duration(elapsed.Load())) } })
	f.upsert("us-west", set("us-west-1", europeOnlyService, ep("10.1.7.1", "a")))
	await.True(t, 30*time.Second, "the ramp begins", func() bool { return len(s.Ramp(europeOnlyService)) > 0 })
	elapsed.Store(int64(time.Minute))
	await.True(t, 30*time.Second, "the ramp ends", func() bool { return len(s.Ramp(europeOnlyService)) == 0 })
}

// Random writes to a nameTable have the same results as writes to a map, and a concurrent reader never misses an unchanged key.
func TestNameTableEqualsAMapWhileItIsRead(t *testing.T) {
	var table nameTable[int]
	table.init()
	want := map[string]*int{"stable": new(-1)}
	table.swap([]byte("stable"), want["stable"])
	var done atomic.Bool
	var reader sync.WaitGroup
	reader.Go(func() {
		for !done.Load() {
			if table.get([]byte("stable")) == nil {
				t.Error("a reader missed a key that was never removed")
				return
			}
		}
	})
	defer reader.Wait()
	defer done.Store(true)
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 20_000 {
		key, value := fmt.Sprint(i/50+r.IntN(20)), new(i) // a sliding window of keys, so that the table is rehashed
		if r.IntN(2) == 0 {
			value = nil // removes the key
		}
		if old := table.swap([]byte(key), value); old != want[key] || table.get([]byte(key)) != value {
			t.Fatalf("step %d: key %s had %v, want %v", i, key, old, want[key])
		}
		want[key] = value
	}

	// The slots of removed keys are reclaimed, so short-lived keys do not make the table grow without limit.
	size := len(*table.slots.Load())
	for i := range 20_000 {
		table.swap(fmt.Append(nil, "brief", i), new(i))
		table.swap(fmt.Append(nil, "brief", i), nil)
	}
	if got := len(*table.slots.Load()); got > 4*size {
		t.Errorf("removed keys grew the table from %d to %d slots", size, got)
	}
}
