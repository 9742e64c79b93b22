package publisher

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/probe"
)

// settledOwner has published services with health checks, and has nothing left to do.
func settledOwner(t *testing.T, services int) (*fixture, []*catalog.EndpointSet) {
	fx := newFixture(t)
	t.Cleanup(fx.watch.Close)
	var sets []*catalog.EndpointSet
	for i := range services {
		set := setOf("file", fmt.Sprintf("s%04d", i), catalog.Unknown, catalog.Unknown)
		set.Check = &catalog.Check{Kind: catalog.CheckTCP, Interval: time.Second}
		sets = append(sets, &set)
	}
	fx.handleUpdate(fx.Feeds[0], source.Update{Sets: sets})
	fx.handleUpdate(fx.Feeds[1], source.Update{Err: errors.New("away")}) // the second source fails, and has published nothing
	fx.handleCatalogChanges(t.Context())
	fx.handleCatalogChanges(t.Context())
	return fx, sets
}

// allocatedBytes returns the fewest bytes that do allocates in five runs. Counting allocations would miss a walk of all sets,
// which makes few but large ones.
func allocatedBytes(do func()) uint64 {
	do()
	least := ^uint64(0)
	for range 5 {
		before := totalAllocated()
		do()
		least = min(least, totalAllocated()-before)
	}
	return least
}

// Allocated bytes stand for work. With 100 times the services, an operation may allocate twice as much, plus some noise.
func TestWorkDoesNotGrowWithTheNumberOfServices(t *testing.T) {
	ctx := t.Context()
	// Each case prepares a publisher, and returns the operation to measure.
	// edit removes an endpoint of the first service and adds it again. If unfinished is true, each state is first reported
	// as incomplete, as happens when a file is overwritten in place.
	edit := func(unfinished bool) func(*fixture, []*catalog.EndpointSet) func() {
		return func(fx *fixture, sets []*catalog.EndpointSet) func() {
			shorter := *sets[0]
			shorter.Endpoints = shorter.Endpoints[:1]
			edited := slices.Clone(sets)
			edited[0] = &shorter
			return func() {
				for _, next := range [][]*catalog.EndpointSet{edited, sets} {
					for _, u := range []source.Update{{Sets: next, Unfinished: unfinished}, {Sets: next}} {
						fx.handleUpdate(fx.Feeds[0], u)
						fx.handleCatalogChanges(ctx)
						fx.handleCatalogChanges(ctx) // handles the writes of the first round
					}
					if got, want := len(fx.set(shorter.Service).Endpoints), len(next[0].Endpoints); got != want {
						t.Fatalf("got %d endpoints, want %d", got, want)
					}
				}
			}
		}
	}
	runPeriodicWork := func(fx *fixture) {
		fx.updateOwner()
		fx.fold(ctx) // writes gossiped health changes to Raft
		fx.handleCatalogChanges(ctx)
		fx.verify(ctx)
	}
	const inPlace, atomically = true, false
	for name, prepare := range map[string]func(*fixture, []*catalog.EndpointSet) func(){
		"an edit":          edit(atomically),
		"an edit in place": edit(inPlace),
		"an invalid file at rest": func(fx *fixture, _ []*catalog.EndpointSet) func() {
			fx.handleUpdate(fx.Feeds[0], source.Update{Err: errors.New("invalid")})
			return func() { runPeriodicWork(fx) }
		},
		"a health change": func(fx *fixture, sets []*catalog.EndpointSet) func() {
			return func() {
				for _, h := range []catalog.Health{catalog.Unhealthy, catalog.Healthy} {
					fx.emit([]catalog.HealthChange{{Service: sets[0].Service, Endpoint: "e0", Health: h}})
					runPeriodicWork(fx)
				}
			}
		},
	} {
		small := allocatedBytes(prepare(settledOwner(t, 10)))
		large := allocatedBytes(prepare(settledOwner(t, 1000)))
		if large > 2*small+1000 {
			t.Errorf("%s allocates %d bytes among 1,000 services, and %d among 10; want at most about twice as much", name, large, small)
		}
	}
}

// The endpoint is published as healthy, and its failure is only gossiped. Gossip that never reaches Raft expires after
// HealthLapse, which makes the endpoint healthy again until verify repeats the change.
func TestVerifyRepeatsAHealthChangeThatExpired(t *testing.T) {
	fx := newFixture(t)
	defer fx.watch.Close()
	for _, h := range []catalog.Health{catalog.Healthy, catalog.Unhealthy} {
		fx.handleUpdate(fx.Feeds[1], updateWith(setOf("kube", "a", h)))
		fx.handleCatalogChanges(t.Context())
		fx.handleCatalogChanges(t.Context()) // handles the writes of the first round
	}
	fx.verify(t.Context())
	fx.Catalog.Advance(time.Now().Add(catalog.HealthLapse))
	fx.handleCatalogChanges(t.Context())
	expectHealth(t, fx.Publisher, "a", catalog.Healthy)
	fx.verify(t.Context())
	expectHealth(t, fx.Publisher, "a", catalog.Unhealthy)
}

// expectProbed checks that the prober has exactly the published endpoints with a health check.
func (fx *fixture) expectProbed(fatalf func(string, ...any)) {
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		key := setOf("", name).SetKey
		set := fx.set(key.Service)
		for i := range 2 {
			want := set != nil && set.Check != nil && i < len(set.Endpoints)
			if _, got := fx.prober.Health(probe.Key{Set: key, Endpoint: fmt.Sprint("e", i)}); got != want {
				fatalf("endpoint %d of %s: probed is %v, want %v", i, name, got, want)
			}
		}
	}
}

func totalAllocated() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}
