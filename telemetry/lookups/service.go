package lookups

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dns/counter"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/lookupspb"
	"github.com/federator/federator/internal/scrape"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/exchange"
)

// Service adds up the lookups of replicas.
type Service struct {
	lookupspb.UnimplementedLookupsServer
	Counter *counter.Counter
	// Started is when the counter began.
	Started time.Time
	// Zone is the DNS zone.
	Zone string
	*exchange.Exchange
	// Withdrawal says when and how a service has left the catalog, or returns "".
	Withdrawal func(catalog.ServiceName) (how string, at time.Time)
}

// Feature returns the loop that dates the lookups, the service, and the finding.
func (x *Service) Feature() feature.Feature {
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

// InRegion asks the replicas of this region for their lookups. They remember each service's last one for [counter.Remembered].
func (x *Service) InRegion(ctx context.Context) *Summary {
	return x.ofRegions(ctx, &lookupspb.CollectRequest{}, nil)
}

// Anywhere is like [Service.InRegion], for all regions.
func (x *Service) Anywhere(ctx context.Context) *Summary {
	return x.ofRegions(ctx, &lookupspb.CollectRequest{}, x.Members.Regions())
}

// List implements [lookupspb.LookupsServer].
func (x *Service) List(ctx context.Context, r *lookupspb.ListRequest) (*lookupspb.LookupList, error) {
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
func (x *Service) Collect(ctx context.Context, r *lookupspb.CollectRequest) (*lookupspb.LookupList, error) {
	if r.GetWholeRegion() {
		return x.ofRegions(ctx, r, nil).list(time.Now()), nil
	}
	return x.ofReplica(r).list(time.Now()), nil
}

func (x *Service) ofReplica(r *lookupspb.CollectRequest) *Summary {
	now := time.Now()
	x.Counter.Advance(now)
	s := newSummary(now.Sub(x.Started))
	for _, row := range x.Counter.Rows(now) {
		row.Client.Region = cmp.Or(row.Client.Region, x.Members.Self.Region)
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
func (x *Service) ofRegions(ctx context.Context, r *lookupspb.CollectRequest, regions []string) *Summary {
	s := x.ofReplica(r)
	collect := func(ctx context.Context, conn *grpc.ClientConn, to exchange.Source) (*lookupspb.LookupList, error) {
		return lookupspb.NewLookupsClient(conn).Collect(ctx, &lookupspb.CollectRequest{
			WholeRegion: to.IsRegion(),
			OnlyFailed:  r.GetOnlyFailed(),
			OnlyCurrent: r.GetOnlyCurrent(),
			Service:     r.GetService(),
		})
	}
	for _, reply := range exchange.Collect(ctx, x.Exchange, regions, collect) {
		if reply.Err != nil {
			s.Gaps[reply.Region] = reply.Source.String() + " does not answer"
		} else {
			s.addList(reply.Answer, time.Now())
		}
	}
	return s
}

// Collector exports the lookups of this replica.
func (x *Service) Collector() prometheus.Collector {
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
