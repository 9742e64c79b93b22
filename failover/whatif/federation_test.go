package whatif

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/demand"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/demandpb"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/telemetry/arrivals"
	"github.com/federator/federator/test/support/must"
)

// This file simulates a federation in virtual time. Each region has one replica, with the real catalog, exchange of demand and
// resolution. Raft and gossip are left out, because a thousand runs with them would take hours: the simulation itself tells the
// catalogs of a failure, as late as they would learn of it.

// serverLimit is the rate above which an endpoint refuses requests. Policies declare 90 % of it.
const serverLimit, declaredRate = 100, 90

var simulated = catalog.ServiceName{Namespace: "shop", Name: "web"}

type simFederation struct {
	t       *testing.T
	regions []*simRegion
	policy  catalog.Policy
	// unchecked is true if the endpoints have no health check.
	unchecked bool
	version   uint64
	running   sync.WaitGroup
	// mu guards what the replicas' goroutines read.
	mu sync.Mutex
}

type simRegion struct {
	grpc.ClientConnInterface
	f    *simFederation
	name string
	// position is the round-trip time from the origin of a line.
	position time.Duration
	zones    []*simZone
	// reach is the state of the region, as the others have detected it.
	reach catalog.Reach

	catalog  *catalog.Catalog
	exchange *demand.Service
	stop     func()
	down     bool
	// served has what its endpoints received in each of the last seconds.
	served []float64
	// resolved is what the shares of its zones were computed from.
	resolved           *catalog.Service
	resolvedConditions *catalog.Conditions
}

type simZone struct {
	catalog.Locality
	// endpoints includes the failed ones, and knownFailed is how many of those the catalogs know of.
	endpoints, failed, knownFailed int
	// reporting and plain are the requests per second of its two kinds of client.
	reporting, plain float64
	// routes is where they send them. plainRoutes is where they would without a capacity.
	routes, plainRoutes []route
}

// route is a share of a client's requests. toFailed is the part of it that goes to endpoints which are known to be down.
type route struct {
	to              *simZone
	share, toFailed float64
}

func (f *simFederation) zones() (zones []*simZone) {
	for _, r := range f.regions {
		zones = append(zones, r.zones...)
	}
	return zones
}

func (f *simFederation) region(name string) *simRegion {
	return f.regions[slices.IndexFunc(f.regions, func(r *simRegion) bool { return r.name == name })]
}

func (f *simFederation) start() {
	for _, r := range f.regions {
		r.start()
	}
}

func (f *simFederation) close() {
	for _, r := range f.regions {
		r.stop()
	}
	f.running.Wait()
}

// start runs a replica with empty memory.
func (r *simRegion) start() {
	r.catalog = catalog.New(r.name, r.f.regions[0].name)
	r.learn()
	exchange := demand.NewService(demand.Config{
		Region: r.name, Catalog: r.catalog, Members: r, Dial: r.f.dial, LookedUp: r.lookedUp, Query: r.query, Served: r.f.served,
	})
	ctx, cancel := context.WithCancel(r.f.t.Context())
	r.f.mu.Lock()
	defer r.f.mu.Unlock()
	r.exchange = exchange
	r.down = false
	r.stop = func() {
		r.f.mu.Lock()
		defer r.f.mu.Unlock()
		r.down = true
		cancel()
	}
	feature := exchange.Feature()
	r.f.running.Go(func() { _ = feature.Run[0](ctx) })
	r.f.running.Go(func() { feature.Lead(ctx) })
}

// detect tells all running replicas of the current failures.
func (f *simFederation) detect() {
	for _, r := range f.regions {
		if !r.down {
			r.learn()
		}
	}
}

func (r *simRegion) learn() {
	r.f.version++
	reach := catalog.Reachability{Regions: map[string]catalog.Reach{}, RTT: map[string]time.Duration{}, Isolated: true}
	for _, other := range r.f.regions {
		snapshot := catalog.Snapshot{Region: other.name, Version: catalog.Version{Epoch: 1, Seq: r.f.version}, Records: other.records()}
		must.OK(r.f.t, r.catalog.Reset(snapshot, time.Now()))
		if other != r {
			reach.Regions[other.name] = other.reach
			reach.RTT[other.name] = r.distanceTo(other)
			reach.Isolated = reach.Isolated && other.reach != catalog.Reachable
		}
	}
	r.catalog.SetReachability(reach, time.Now())
}

func (r *simRegion) distanceTo(other *simRegion) time.Duration {
	return (r.position - other.position).Abs()
}

func (r *simRegion) records() []catalog.Record {
	set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: r.name + "-1", Service: simulated}, Source: "file"}
	if !r.f.unchecked {
		set.Check = &catalog.Check{}
	}
	for _, z := range r.zones {
		for i := range z.endpoints {
			e := catalog.Endpoint{ID: z.Zone + string(rune('0'+i)), Zone: z.Zone, Weight: 1, Health: catalog.Healthy}
			if i < z.knownFailed {
				e.Health = catalog.Unhealthy
			}
			set.Endpoints = append(set.Endpoints, e)
		}
	}
	distances := catalog.Distances{RTT: map[string]catalog.Duration{}}
	for _, other := range r.f.regions {
		distances.RTT[other.name] = catalog.Duration(r.distanceTo(other))
	}
	object := func(kind catalog.ObjectKind, name string, spec any) catalog.Record {
		key, version := catalog.ObjectKey{Kind: kind, Name: name}, catalog.ObjectVersion{Generation: 1, Region: r.name}
		return catalog.Record{Object: &catalog.Object{ObjectKey: key, Version: version, Spec: must.Get(json.Marshal(spec))}}
	}
	records := []catalog.Record{{Set: set}, object(catalog.KindDistances, r.name, distances)}
	if r == r.f.regions[0] {
		records = append(records, object(catalog.KindPolicy, simulated.String(), r.f.policy))
	}
	return records
}

func (r *simRegion) Siblings() []catalog.Replica { return nil }

func (r *simRegion) Of(region string) []catalog.Replica {
	return []catalog.Replica{{Region: region, Name: region}}
}

func (r *simRegion) Others() (names []string) {
	for _, other := range r.f.regions {
		if other != r {
			names = append(names, other.name)
		}
	}
	return names
}

// served returns the results of the queries of the running replicas.
func (f *simFederation) served(context.Context) arrivals.View {
	list := &arrivalspb.ArrivalList{}
	for _, r := range f.regions {
		f.mu.Lock()
		exchange, down := r.exchange, r.down
		f.mu.Unlock()
		if !down && exchange != nil {
			list.Loads = append(list.Loads, exchange.Loads()...)
		}
	}
	return arrivals.NewView(list, 0, arrivals.Residents{})
}

func (f *simFederation) dial(_ context.Context, to catalog.Replica) (grpc.ClientConnInterface, io.Closer, error) {
	return f.region(to.Region), io.NopCloser(nil), nil
}

func (r *simRegion) Invoke(ctx context.Context, _ string, request, response any, _ ...grpc.CallOption) (err error) {
	r.f.mu.Lock()
	exchange, down := r.exchange, r.down
	r.f.mu.Unlock()
	if down || exchange == nil {
		return errors.New("the replica is down")
	}
	var answer proto.Message
	switch request := request.(type) {
	case *demandpb.Cursor:
		answer, err = exchange.GetPublished(ctx, request)
	case *demandpb.GetCopyRequest:
		answer, err = exchange.GetCopy(ctx, request)
	}
	if err == nil {
		proto.Merge(response.(proto.Message), answer)
	}
	return err
}

func (r *simRegion) lookedUp(context.Context, time.Time) map[catalog.ServiceName][]string {
	r.f.mu.Lock()
	defer r.f.mu.Unlock()
	if !slices.ContainsFunc(r.zones, func(z *simZone) bool { return z.plain > 0 }) {
		return nil
	}
	return map[catalog.ServiceName][]string{simulated: {r.name}}
}

// query returns the mean of the last minute, as rate(...[1m]) does.
func (r *simRegion) query(context.Context, string, string) (mean float64, err error) {
	r.f.mu.Lock()
	defer r.f.mu.Unlock()
	last := r.served[max(0, len(r.served)-60):]
	for _, rate := range last {
		mean += rate / float64(len(last))
	}
	return mean, nil
}

// resolve gives the region's clients their routes. Without a replica they keep the last ones.
func (r *simRegion) resolve() {
	s, c := r.catalog.Service(simulated), r.catalog.Conditions()
	if r.down || s == r.resolved && c == r.resolvedConditions {
		return
	}
	r.resolved, r.resolvedConditions = s, c
	unlimited := r.f.policy
	unlimited.Capacity = nil
	for _, z := range r.zones {
		z.routes = r.f.routesOf(locality.Resolve(locality.Input{Service: s, Conditions: c, Client: z.Locality}))
		z.plainRoutes = r.f.routesOf(locality.Resolve(locality.Input{Service: s, Conditions: withPolicy(c, unlimited), Client: z.Locality}))
	}
}

func (f *simFederation) routesOf(res locality.Resolution) (routes []route) {
	for _, p := range res.Priorities {
		for _, l := range p.Localities {
			var all, failed float64
			for _, e := range l.Endpoints {
				all += float64(e.Weight)
				if e.Health == catalog.Unhealthy {
					failed += float64(e.Weight)
				}
			}
			zones := f.region(l.Region).zones
			to := zones[slices.IndexFunc(zones, func(z *simZone) bool { return z.Zone == l.Zone })]
			routes = append(routes, route{to, float64(l.Weight) / locality.Unit, failed / max(1, all)})
		}
	}
	return routes
}

// outcome counts requests. failedPlainly are those that would have failed without a capacity.
type outcome struct{ sent, failed, failedPlainly float64 }

// run lets the clients call for some time.
func (f *simFederation) run(d time.Duration) (total outcome) {
	for range d / time.Second {
		time.Sleep(time.Second)
		for _, r := range f.regions {
			r.resolve()
		}
		received, failed := f.deliver(func(z *simZone) []route { return z.routes })
		_, failedPlainly := f.deliver(func(z *simZone) []route { return z.plainRoutes })
		total.failed += failed
		total.failedPlainly += failedPlainly
		for _, r := range f.regions {
			var served float64
			for _, z := range r.zones {
				total.sent += z.reporting + z.plain
				served += received[z]
				load := demand.Load{Service: simulated, Version: simulated, Requests: uint64(z.reporting), Period: time.Second}
				r.exchange.Count(z.Locality, slices.Values([]demand.Load{load}))
			}
			f.mu.Lock()
			r.served = append(r.served, served)
			f.mu.Unlock()
		}
	}
	return total
}

// deliver returns what the working endpoints of each zone receive in a second, and how many requests fail.
func (f *simFederation) deliver(routes func(*simZone) []route) (received map[*simZone]float64, failed float64) {
	received = map[*simZone]float64{}
	for _, from := range f.zones() {
		rate := from.reporting + from.plain
		failed += rate
		for _, r := range routes(from) {
			if r.to.failed < r.to.endpoints {
				received[r.to] += rate * r.share * (1 - r.toFailed)
			}
		}
	}
	for z, rate := range received {
		failed -= min(rate, float64(serverLimit*(z.endpoints-z.failed)))
	}
	return received, max(0, failed)
}
