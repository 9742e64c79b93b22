package demand

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/persistent"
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
	policies persistent.Subset[catalog.Policy] // those with a query; only [queries.due] uses it

	mu        sync.Mutex
	byService map[catalog.ServiceName]*query
}

type query struct {
	spec catalog.LoadQuery
	estimate
	asked, answered time.Time
	// wanted is when this leader first found the query, unless it has inherited it. The first one waits, because the clients that
	// report their requests are not measured at once, and their load would be counted twice.
	wanted time.Time
	// load is the last result, and loadAt when this leader asked for it.
	load   float64
	loadAt time.Time
	// hasSeenTraffic is true once a result was above 0.
	hasSeenTraffic bool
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
		var served arrivals.View
		due := q.due()
		if len(due) > 0 {
			served = q.Served(ctx)
		}
		for name, one := range due {
			asking.Go(func() error {
				q.ask(ctx, name, one, served)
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
	hasQuery := func(p catalog.Policy) bool { return p.Capacity != nil && p.Capacity.Load != nil }
	for policyName, policy := range q.policies.Update(q.Catalog.Conditions().Policies, hasQuery) {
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
			one = &query{wanted: time.Now()}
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
		} else if min(time.Since(one.asked), time.Since(one.wanted)) >= queryEvery {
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
	predicted := q.predict(q.Catalog.Service(name), load, served)
	q.mu.Lock()
	defer q.mu.Unlock()
	one.correct(time.Now(), predicted)
	if err != nil {
		one.problem = printable(err.Error())
		return
	}
	one.answered = time.Now()
	one.problem = ""
	one.load = load
	one.loadAt = one.asked
	one.hasSeenTraffic = one.hasSeenTraffic || load > 0
	if predicted.servesOwnClients { // otherwise the load says nothing about them, and the regions that serve them follow its changes
		one.observe(load)
	}
}

// predict compares the current resolutions of a service, which may be nil, with the loads that the regions have measured.
func (q *queries) predict(s *catalog.Service, ownLoad float64, served arrivals.View) (p prediction) {
	if s == nil {
		return p
	}
	in := locality.Input{Service: s, Conditions: q.Catalog.Conditions(), Divisions: new(locality.Divisions)}
	unreported := map[string]float64{}
	if policy, _ := in.Conditions.Policy(s.Name); policy.Capacity != nil {
		for region, rate := range policy.Capacity.UnreportedDemand {
			unreported[region] = float64(rate)
		}
	}
	for _, d := range s.Demand {
		if d.Source != catalog.Queried {
			continue
		}
		unreported[d.Client.Region] += float64(d.RequestsPerSecond)
		if d.Client.Region == q.Region {
			p.correction += float64(d.RequestsPerSecond)
		}
	}
	p.moved = unreported[q.Region]
	for region, rate := range unreported {
		p.moved -= rate * q.shareServedHere(in, region)
	}
	loads, capacities := map[string]float64{}, map[string]float64{}
	for _, l := range locality.Loads(in) {
		loads[l.Region] += l.Requests
		capacities[l.Region] += l.Capacity
	}
	if capacity := capacities[q.Region]; capacity > 0 {
		p.utilization = ownLoad / capacity
	}
	p.correction -= loads[q.Region]
	p.total = ownLoad
	for _, region := range servingRegions(s) {
		switch load := served.Load(s.Name, region); {
		case region == q.Region:
		case load == nil:
			p.total = math.Inf(1)
		default:
			p.total += load.RequestsPerSecond
			p.surplusElsewhere += load.RequestsPerSecond - loads[region]/headroom
		}
	}
	p.servesOwnClients = q.shareServedHere(in, q.Region) > 0
	return p
}

// shareServedHere returns the part of a region's requests that is sent to the local region, from 0 to 1.
func (q *queries) shareServedHere(in locality.Input, region string) (share float64) {
	in.Client = catalog.Locality{Region: region}
	for _, priority := range locality.Resolve(in).Priorities {
		for _, l := range priority.Localities {
			if l.Region == q.Region {
				share += float64(l.Weight) / locality.Unit
			}
		}
	}
	return share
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
				HasSeenTraffic:    one.hasSeenTraffic,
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
