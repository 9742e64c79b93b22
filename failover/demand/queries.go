package demand

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/telemetry/arrivals"
)

const (
	queryEvery = 10 * time.Second
	// trustedFor is how long the last result of a failing query counts as known. The failure is reported after overdueAfter.
	trustedFor, overdueAfter = 10 * time.Minute, time.Minute
	// maxQueries limits the services whose load a region queries, and parallelQueries the queries in progress.
	maxQueries, parallelQueries = 200, 4
)

// queries takes the demand of a region's unreported clients from Prometheus. It runs on the leader.
type queries struct {
	Config
	mu        sync.Mutex
	byService map[catalog.ServiceName]*query
}

type query struct {
	spec catalog.LoadQuery
	estimate
	asked, answered time.Time
	// load is the last result, and loadAt when this leader asked for it.
	load   float64
	loadAt time.Time
	// problem is the error of the last attempt.
	problem string
}

// newQueries continues from what the previous leader published.
func newQueries(c Config, previous rates, noted notes) *queries {
	q := &queries{Config: c, byService: map[catalog.ServiceName]*query{}}
	for k, problem := range noted {
		if k.source != catalog.Queried {
			continue
		}
		inherited := &query{estimate: estimate{rate: previous[k] / headroom}, problem: problem}
		if problem == "" {
			inherited.answered = time.Now()
		}
		q.byService[k.service] = inherited
	}
	return q
}

func (q *queries) run(ctx context.Context) {
	for {
		var asking errgroup.Group
		asking.SetLimit(parallelQueries)
		served := sync.OnceValue(func() arrivals.View { return q.Served(ctx) })
		for name, one := range q.due() {
			asking.Go(func() error {
				q.ask(ctx, name, one, served())
				return nil
			})
		}
		_ = asking.Wait() // each query keeps its own error
		if !wait.Poll(ctx, pollEvery) {
			return
		}
	}
}

// due follows the policies, and returns the queries to ask now.
func (q *queries) due() map[catalog.ServiceName]*query {
	wanted := map[catalog.ServiceName]catalog.LoadQuery{}
	for policyName, policy := range q.Catalog.Conditions().Policies {
		if policy.Capacity == nil || policy.Capacity.Load == nil {
			continue
		}
		if name, err := catalog.ParseServiceName(policyName); err == nil && slices.Contains(servingRegions(q.Catalog.Service(name)), q.Region) {
			wanted[name] = *policy.Capacity.Load
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	kept, due := map[catalog.ServiceName]*query{}, map[catalog.ServiceName]*query{}
	for i, name := range slices.SortedFunc(maps.Keys(wanted), catalog.ServiceName.Compare) {
		one := q.byService[name]
		if one == nil {
			one = &query{}
		}
		if one.spec != wanted[name] {
			if !one.asked.IsZero() { // the answers to another query say nothing about this one
				*one = query{estimate: one.estimate}
			}
			one.spec = wanted[name]
			one.lag = lagOf(one.spec.Query)
		}
		kept[name] = one
		if i >= maxQueries {
			one.problem = fmt.Sprintf("a region queries at most %d services", maxQueries)
		} else if time.Since(one.asked) >= queryEvery {
			one.asked = time.Now()
			due[name] = one
		}
	}
	q.byService = kept
	return due
}

// servingRegions returns the regions that have endpoints of a service, which may be nil.
func servingRegions(s *catalog.Service) (regions []string) {
	if s == nil {
		return nil
	}
	for _, b := range locality.AllBackends(s) {
		if b.Set != nil && len(b.Set.Endpoints) > 0 && !slices.Contains(regions, b.Region) {
			regions = append(regions, b.Region)
		}
	}
	return regions
}

func (q *queries) ask(ctx context.Context, name catalog.ServiceName, one *query, served arrivals.View) {
	load, err := q.Query(ctx, one.spec.Prometheus, strings.ReplaceAll(one.spec.Query, "$region", q.Region))
	if err == nil && !(load >= 0 && load <= maxRate) {
		err = fmt.Errorf("expected 0 to %d requests per second, found %g", maxRate, load)
	}
	correction, surplusElsewhere, servesOwnClients := q.predict(q.Catalog.Service(name), served)
	q.mu.Lock()
	defer q.mu.Unlock()
	one.correct(time.Now(), correction, surplusElsewhere)
	if err != nil {
		one.problem = printable(err.Error())
		return
	}
	one.answered = time.Now()
	one.problem = ""
	one.load = load
	one.loadAt = one.asked
	if servesOwnClients { // otherwise the load says nothing about them, and the regions that serve them follow its changes
		one.observe(load)
	}
}

// predict returns by how much the region's queried demand exceeds the load that all known demand puts on its endpoints, by
// how much the measured load of the other regions exceeds theirs, and whether the region serves any of its own clients.
func (q *queries) predict(s *catalog.Service, served arrivals.View) (correction, surplusElsewhere float64, servesOwnClients bool) {
	if s == nil {
		return 0, 0, false
	}
	in := locality.Input{Service: s, Conditions: q.Catalog.Conditions(), Client: catalog.Locality{Region: q.Region}}
	for _, d := range s.Demand {
		if d.Source == catalog.Queried && d.Client.Region == q.Region {
			correction += float64(d.RequestsPerSecond)
		}
	}
	predicted := map[string]float64{}
	for _, l := range locality.Loads(in) {
		predicted[l.Region] += l.Requests
	}
	correction -= predicted[q.Region]
	for _, region := range servingRegions(s) {
		if load := served.Load(s.Name, region); load != nil && region != q.Region {
			surplusElsewhere += load.RequestsPerSecond - predicted[region]/headroom
		}
	}
	for _, priority := range locality.Resolve(in).Priorities {
		for _, l := range priority.Localities {
			if l.Weight > 0 && l.Locality.Region == q.Region {
				return correction, surplusElsewhere, true
			}
		}
	}
	return correction, surplusElsewhere, false
}

// loads returns the last results. q may be nil.
func (q *queries) loads() (loads []*arrivalspb.Load) {
	if q == nil {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for name, one := range q.byService {
		if !one.loadAt.IsZero() {
			loads = append(loads, &arrivalspb.Load{
				Service:           name.String(),
				Region:            q.Region,
				RequestsPerSecond: one.load,
				Age:               durationpb.New(time.Since(one.loadAt)),
				Window:            durationpb.New(windowOf(one.spec.Query)),
			})
		}
	}
	return loads
}

// addTo adds the estimates to what the leader publishes. A query that has not been asked yet has no entry.
func (q *queries) addTo(measured rates, noted notes) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for name, one := range q.byService {
		k := key{service: name, client: catalog.Locality{Region: q.Region}, source: catalog.Queried}
		measured[k] = one.rate
		switch {
		case time.Since(one.answered) <= trustedFor:
			noted[k] = ""
			if one.problem != "" && time.Since(one.answered) > overdueAfter {
				noted[key{service: name, client: k.client, source: catalog.Overdue}] = one.problem
			}
		case one.problem != "":
			noted[k] = one.problem
		}
	}
}
