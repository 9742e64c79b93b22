package demand

import (
	"context"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/demandpb"
	"github.com/federator/federator/internal/wait"
)

const (
	// warmUp is how long a new leader waits for a copy of what its predecessor published. By then it has its own measurements.
	warmUp = 10 * time.Second
	// lookupsFor is how long a service counts as looked up after the last lookup.
	lookupsFor   = time.Hour
	lookupsEvery = 5 * time.Second
)

// lead publishes the region's demand.
func (x *Service) lead(ctx context.Context) {
	for wait.Poll(ctx, pollEvery) {
		if x.needed.Load() && x.awaitPrevious(ctx) {
			x.publish(ctx)
		}
	}
}

// awaitPrevious waits until the table has what the region published before, or until no replica is known to have that. To publish
// earlier would tell all regions that this one has no demand.
func (x *Service) awaitPrevious(ctx context.Context) bool {
	for began := time.Now(); !x.table.has(x.Region) && !x.isFirst.Load() && time.Since(began) < warmUp; {
		if !wait.Poll(ctx, pollEvery) {
			return false
		}
	}
	return true
}

// publish runs until ctx ends, or no policy declares a capacity.
func (x *Service) publish(ctx context.Context) {
	siblings := siblingClients{}
	defer siblings.keep(nil)
	defer x.withdraw()

	previous, previousNotes := x.table.of(x.Region)
	next := newPublication(previous)
	queries := newQueries(x.Config, previous, previousNotes)
	var querying sync.WaitGroup
	defer querying.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	querying.Go(func() { queries.run(ctx) })

	// Replicas keep their lookups only in memory, so those that the previous leader knew of count for their full time again.
	inherited := maps.Clone(previousNotes)
	maps.DeleteFunc(inherited, func(k key, _ string) bool { return k.source != catalog.LookedUp })
	began := time.Now()
	var lookedUp notes
	var lookupsRead time.Time
	for x.needed.Load() {
		if time.Since(lookupsRead) >= lookupsEvery {
			lookupsRead = time.Now()
			lookedUp = x.lookups(ctx)
			if time.Since(began) < lookupsFor {
				maps.Copy(lookedUp, inherited)
			}
		}
		measured, noted := x.measureRegion(ctx, siblings), maps.Clone(lookedUp)
		queries.addTo(measured, noted)
		x.mu.Lock()
		x.publication = next
		x.queries = queries
		next.step(measured)
		next.annotate(noted)
		x.mu.Unlock()
		if !wait.Poll(ctx, pollEvery) {
			return
		}
	}
}

// lookups returns a note for each service with a capacity, and each region whose clients have looked it up here.
func (x *Service) lookups(ctx context.Context) notes {
	noted, cond := notes{}, x.Catalog.Conditions()
	for name, regions := range x.LookedUp(ctx, time.Now().Add(-lookupsFor)) {
		if policy, _ := cond.Policy(name); policy.Capacity == nil || x.Catalog.Service(name) == nil {
			continue
		}
		for _, region := range regions {
			noted[key{service: name, client: knownLocality(cond, catalog.Locality{Region: region}), source: catalog.LookedUp}] = ""
		}
	}
	return noted
}

func (x *Service) withdraw() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.publication = nil
	x.queries = nil
}

// measureRegion adds up the rates of the replicas that answer. The clients of any other move to them within seconds,
// which is sooner than a published rate falls.
func (x *Service) measureRegion(ctx context.Context, siblings siblingClients) rates {
	ctx, cancel := context.WithTimeout(ctx, siblingTimeout)
	defer cancel()
	replicas := x.Members.Siblings()
	siblings.keep(replicas)
	answers := make([]*demandpb.Rates, len(replicas))
	errs := make([]error, len(replicas))
	var calls sync.WaitGroup
	for i, replica := range replicas {
		if siblings[replica.Name] == nil {
			conn, closer, err := x.Dial(ctx, replica)
			if err != nil {
				continue
			}
			siblings[replica.Name] = &siblingClient{demandpb.NewDemandClient(conn), closer}
		}
		client := siblings[replica.Name]
		calls.Go(func() { answers[i], errs[i] = client.GetMeasured(ctx, &demandpb.GetMeasuredRequest{}) })
	}
	calls.Wait()
	sum := x.meter.read(time.Now())
	for i, answer := range answers {
		if errs[i] != nil {
			siblings.drop(replicas[i].Name)
		}
		for _, s := range answer.GetServices() {
			decode(s, func(k key, rate float64, _ string) { sum[k] += rate })
		}
	}
	return sum
}

// siblingClients are the leader's connections to the other replicas of its region, by name.
type siblingClients map[string]*siblingClient

type siblingClient struct {
	demandpb.DemandClient
	io.Closer
}

// keep closes the connections to all but the given replicas.
func (s siblingClients) keep(replicas []catalog.Replica) {
	for name := range s {
		if !slices.ContainsFunc(replicas, func(r catalog.Replica) bool { return r.Name == name }) {
			s.drop(name)
		}
	}
}

func (s siblingClients) drop(name string) {
	_ = s[name].Close()
	delete(s, name)
}
