package demand

import (
	"context"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/demandpb"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/exchange"
	"github.com/federator/federator/telemetry/arrivals"
)

const (
	pollEvery      = time.Second
	retryAfter     = 2 * time.Second
	requestTimeout = 3 * time.Second
	// collectFor is how long the answers to one round of polls are collected. Each change of the catalog makes DNS and xDS resolve
	// the service again, so a change for each region's answer would cost a replica the square of the number of regions.
	collectFor = 300 * time.Millisecond
	// siblingTimeout keeps a replica that hangs from delaying the rates of the others.
	siblingTimeout = 900 * time.Millisecond
)

// Config is what a [Service] works with.
type Config struct {
	Region  string
	Catalog *catalog.Catalog
	Members exchange.Members
	Dial    exchange.Dial
	// LookedUp returns the services that were looked up in the region since a time, with the regions of those clients.
	LookedUp func(ctx context.Context, since time.Time) map[catalog.ServiceName][]string
	// Query returns the single value of a query on a named Prometheus server.
	Query func(ctx context.Context, server, query string) (float64, error)
	// Served returns the results of the queries of all regions.
	Served func(context.Context) arrivals.View
}

// Service measures the demand of a replica's clients, and copies that of all regions into its catalog.
type Service struct {
	Config
	demandpb.UnimplementedDemandServer
	meter *meter
	table *table
	// needed is true while a policy declares a capacity.
	needed atomic.Bool
	// isFirst is true once it is known that no other replica has a copy of this region's demand.
	isFirst atomic.Bool

	mu          sync.Mutex
	publication *publication // nil unless this replica leads its region
	queries     *queries     // likewise
}

// NewService returns a service, which does nothing until its [Service.Feature] runs.
func NewService(c Config) *Service {
	return &Service{Config: c, meter: newMeter(time.Now()), table: newTable(c.Catalog.SetDemand)}
}

// Feature returns what a replica runs and serves for demand.
func (x *Service) Feature() feature.Feature {
	return feature.Feature{
		Run:      []func(context.Context) error{x.run},
		Lead:     x.lead,
		Register: func(s grpc.ServiceRegistrar) { demandpb.RegisterDemandServer(s, x) },
	}
}

// Loads returns the last results of the load queries, if this replica leads its region.
func (x *Service) Loads() []*arrivalspb.Load {
	x.mu.Lock()
	queries := x.queries
	x.mu.Unlock()
	return queries.loads()
}

// Load counts the requests of one load report to one destination.
type Load struct {
	// Version is the backend that served on behalf of Service, or else Service itself.
	Service, Version catalog.ServiceName
	Requests         uint64
	// Period is the time that the report covers, and Overlap the part of it before the client's previous report arrived.
	Period, Overlap time.Duration
}

// Count adds the load report of one of this replica's clients.
func (x *Service) Count(client catalog.Locality, loads iter.Seq[Load]) {
	if !x.needed.Load() {
		return
	}
	cond, now := x.Catalog.Conditions(), time.Now()
	client = knownLocality(cond, client)
	for l := range loads {
		if policy, _ := cond.Policy(l.Service); policy.Capacity == nil {
			continue
		}
		k := key{service: l.Service, client: client}
		if l.Version != l.Service {
			k.version = l.Version
		}
		x.meter.add(now, k, l.Requests, l.Period, l.Overlap)
	}
}

// knownLocality keeps clients from inventing localities. A zone without endpoints is resolved like no zone.
func knownLocality(cond *catalog.Conditions, at catalog.Locality) catalog.Locality {
	if _, known := cond.Reach[at.Region]; !known {
		return catalog.Locality{Region: cond.Region}
	}
	if _, known := slices.BinarySearchFunc(cond.Localities, at, catalog.Locality.Compare); !known {
		at.Zone = ""
	}
	return at
}

// GetMeasured implements [demandpb.DemandServer].
func (x *Service) GetMeasured(context.Context, *demandpb.GetMeasuredRequest) (*demandpb.Rates, error) {
	services := encoder{}
	for k, rate := range x.meter.read(time.Now()) {
		services.add(k, rate, "")
	}
	return &demandpb.Rates{Services: services.list()}, nil
}

// GetPublished implements [demandpb.DemandServer].
func (x *Service) GetPublished(_ context.Context, cursor *demandpb.Cursor) (*demandpb.Published, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.publication == nil {
		return nil, status.Error(codes.FailedPrecondition, "this replica does not publish the region's demand; ask the leader")
	}
	return x.publication.after(cursor), nil
}

// run keeps one reader for each region while a policy declares a capacity.
func (x *Service) run(ctx context.Context) error {
	var readers exchange.Pollers
	defer readers.Wait()
	var policies persistent.Subset[catalog.Policy]
	for ctx.Err() == nil {
		x.needed.Store(len(policies.Update(x.Catalog.Conditions().Policies, catalog.Policy.HasCapacity)) > 0)
		var regions []string
		if x.needed.Load() {
			regions = append([]string{x.Region}, x.Members.Others()...)
		}
		var sources []exchange.Source
		reach, needed := x.Catalog.Conditions().Reach, map[string]catalog.Reach{}
		for _, region := range regions {
			sources = append(sources, exchange.Source{Region: region})
			needed[region] = reach[region]
		}
		readers.Keep(ctx, sources, x.read)
		x.table.expire(needed, time.Now())
		if len(regions) > 0 {
			wait.For(ctx, collectFor)
		}
		x.table.flush()
		wait.Poll(ctx, pollEvery) // the readers wake up at the same time
	}
	return nil
}

// read copies the publication of a region until ctx ends. It finds the leader by asking each replica.
func (x *Service) read(ctx context.Context, from exchange.Source) {
	region := from.Region
	poll := func(conn grpc.ClientConnInterface) error {
		client := demandpb.NewDemandClient(conn)
		x.readFrom(ctx, region, func(ctx context.Context, c *demandpb.Cursor) (*demandpb.Published, error) {
			return client.GetPublished(ctx, c)
		})
		return nil
	}
	recalled := false
	for ctx.Err() == nil {
		replicas := x.Members.Of(region)
		if region == x.Region {
			replicas = x.Members.Siblings()
			x.readFrom(ctx, region, x.GetPublished)
		}
		exchange.Poll(ctx, x.Dial, replicas, poll, func(error) {}) // all replicas but the leader refuse
		recalled = recalled || x.table.has(region) || x.recall(ctx, region)
		wait.For(ctx, retryAfter)
	}
}

// readFrom polls one replica until a request fails.
func (x *Service) readFrom(ctx context.Context, region string, get func(context.Context, *demandpb.Cursor) (*demandpb.Published, error)) {
	for ctx.Err() == nil {
		one, cancel := context.WithTimeout(ctx, requestTimeout)
		cursor := x.table.cursor(region)
		published, err := get(one, cursor)
		cancel()
		if err != nil {
			return
		}
		x.table.apply(region, cursor, published, time.Now())
		wait.Poll(ctx, pollEvery)
	}
}
