package lookups

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns/counter"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/lookupspb"
	"github.com/federator/federator/internal/scrape"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
)

// A replica that asks its whole region needs more time than one of those that it asks.
const replicaTimeout, regionTimeout = time.Second, 2 * time.Second

// Exchange adds up the lookups of replicas.
type Exchange struct {
	lookupspb.UnimplementedLookupsServer
	Counter *counter.Counter
	// Started is when the counter began.
	Started time.Time
	// Zone is the DNS zone.
	Zone    string
	Members *membership.Members
	Peers   *membership.Peers
	// Alive reports whether a replica of the region answers heartbeats.
	Alive func(name string) bool
	// Withdrawal says when and how a service has left the catalog, or returns "".
	Withdrawal func(catalog.ServiceName) (how string, at time.Time)
}

// Feature returns the loop that dates the lookups, the service, and the finding.
func (x *Exchange) Feature() feature.Feature {
	advance := func(ctx context.Context) error {
		for wait.Poll(ctx, counter.Step) {
			x.Counter.Advance(time.Now())
		}
		return nil
	}
	return feature.Feature{
		Run:      []func(context.Context) error{advance},
		Register: func(r grpc.ServiceRegistrar) { lookupspb.RegisterLookupsServer(r, x) },
		Snapshot: func() feature.Snapshot { return x.snapshot() },
	}
}

// Recent asks all regions for their lookups. It remembers each service's last one for [counter.Remembered].
func (x *Exchange) Recent(ctx context.Context) *Summary {
	return x.ofRegions(ctx, &lookupspb.CollectRequest{}, x.Members.Regions())
}

// InRegion is like [Exchange.Recent], but asks only the replicas of this region.
func (x *Exchange) InRegion(ctx context.Context) *Summary {
	return x.ofRegions(ctx, &lookupspb.CollectRequest{}, nil)
}

// List implements [lookupspb.LookupsServer].
func (x *Exchange) List(ctx context.Context, r *lookupspb.ListRequest) (*lookupspb.LookupList, error) {
	if written := r.GetService(); written != "" {
		if _, err := catalog.ParseServiceName(strings.Replace(written, "/*", "/any", 1)); err != nil {
			return nil, apierror.Invalid("%.300s", err)
		}
	}
	regions := x.Members.Regions()
	if r.GetFrom() != "" && !slices.Contains(regions, r.GetFrom()) {
		return nil, apierror.Missing("region", r.GetFrom(), regions)
	}
	s := x.ofRegions(ctx, &lookupspb.CollectRequest{OnlyCurrent: true, Service: r.GetService()}, regions)
	maps.DeleteFunc(s.Rows, func(key counter.Key, _ counter.Row) bool {
		return r.GetFrom() != "" && key.Client.Region != r.GetFrom()
	})
	return s.list(time.Now()), nil
}

// Collect implements [lookupspb.LookupsServer].
func (x *Exchange) Collect(ctx context.Context, r *lookupspb.CollectRequest) (*lookupspb.LookupList, error) {
	if r.GetWholeRegion() {
		return x.ofRegions(ctx, r, nil).list(time.Now()), nil
	}
	return x.ofReplica(r).list(time.Now()), nil
}

func (x *Exchange) ofReplica(r *lookupspb.CollectRequest) *Summary {
	now := time.Now()
	x.Counter.Advance(now)
	s := newSummary(now.Sub(x.Started))
	for _, row := range x.Counter.Rows(now) {
		if row.Client.Region == "" {
			row.Client.Region = x.Members.Self.Region
		}
		isRest := row.Name == "" && row.Service == catalog.ServiceName{}
		if isRest && row.Counts[counter.Answered] > 0 {
			s.Gaps[row.Client.Region] = "replica " + x.Members.Self.Name + " cannot count so many services apart"
		}
		isOmitted := r.GetOnlyFailed() && row.Counts.Failed() == 0 || r.GetOnlyCurrent() && row.Counts.Sum() == 0
		if !isOmitted && matches(row.Key, r.GetService()) {
			s.add(row)
		}
	}
	return s
}

// ofRegions returns the lookups of this region and of the listed ones.
func (x *Exchange) ofRegions(ctx context.Context, r *lookupspb.CollectRequest, regions []string) *Summary {
	s := x.ofReplica(r)
	var asking sync.WaitGroup
	var mu sync.Mutex
	ask := func(region, whom string, replicas []catalog.Replica) {
		request := &lookupspb.CollectRequest{
			WholeRegion: region != x.Members.Self.Region,
			OnlyFailed:  r.GetOnlyFailed(),
			OnlyCurrent: r.GetOnlyCurrent(),
			Service:     r.GetService(),
		}
		asking.Go(func() {
			list, missing := x.ask(ctx, replicas, request)
			mu.Lock()
			defer mu.Unlock()
			if missing != "" {
				s.Gaps[region] = whom + " " + missing
				return
			}
			s.addList(list, time.Now())
		})
	}
	for _, sibling := range membership.Distinct(x.Members.Siblings()) {
		var replicas []catalog.Replica
		if x.Alive(sibling.Name) {
			replicas = append(replicas, sibling)
		}
		ask(sibling.Region, "replica "+sibling.Name, replicas)
	}
	reach := x.Members.Catalog.Conditions().Reach
	for _, region := range regions {
		var replicas []catalog.Replica
		if reach[region] == catalog.Reachable {
			replicas = x.Members.Of(region)
		}
		if region != x.Members.Self.Region {
			ask(region, "region "+region, replicas)
		}
	}
	asking.Wait()
	return s
}

// ask returns the first answer of some replicas, or says why there is none.
func (x *Exchange) ask(ctx context.Context, replicas []catalog.Replica, r *lookupspb.CollectRequest) (*lookupspb.LookupList, string) {
	timeout := replicaTimeout
	if r.GetWholeRegion() {
		timeout = regionTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, 2*timeout) // which leaves time for a second replica
	defer cancel()
	missing := "does not answer"
	list, err := membership.Ask(ctx, x.Peers, replicas, timeout, func(ctx context.Context, conn *grpc.ClientConn) (*lookupspb.LookupList, error) {
		list, err := lookupspb.NewLookupsClient(conn).Collect(ctx, r)
		if status.Code(err) == codes.Unimplemented {
			missing = "runs a release that does not count lookups"
		}
		return list, err
	})
	if err != nil {
		return nil, missing
	}
	return list, ""
}

// Collector exports the lookups of this replica.
func (x *Exchange) Collector() prometheus.Collector {
	var descs scrape.Descs
	lookups := descs.NewDesc("federator_dns_lookups_total",
		"Lookups of a service, by the clients' REGION or REGION/ZONE and by result: answered, empty, refused or not-found. "+
			"Unknown names have no service. Lookups are not calls.",
		[]string{"service", "from", "result"})
	return descs.Collector(func(out chan<- prometheus.Metric) {
		x.Counter.Advance(time.Now())
		for key, counts := range x.Counter.Totals() {
			var service, from string
			if key != (counter.Key{}) {
				service, from = key.Service.String(), key.Client.String()
			}
			for result, n := range counts {
				if n > 0 {
					out <- prometheus.MustNewConstMetric(lookups, prometheus.CounterValue, float64(n), service, from, counter.Result(result).String())
				}
			}
		}
	})
}
