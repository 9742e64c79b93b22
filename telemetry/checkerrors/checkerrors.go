// Package checkerrors says why the health checks of endpoints fail, on any replica.
//
// Only a cluster's health owner knows the errors, because it runs the checks, and machines report to it. They change too often for
// Raft, so other replicas ask when a user does.
package checkerrors

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/checkerrorspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/peering/exchange"
)

const (
	// The web page asks several times a second, so an answer is reused.
	askTimeout, reuseFor = 500 * time.Millisecond, 2 * time.Second
	// maxErrors limits those of one service in one cluster, and maxText the length of each.
	maxErrors, maxText = 1000, 300
)

// Source returns the last errors of a service's failing endpoints in the local cluster, by the ID of the endpoint.
type Source func(catalog.ServiceName) map[string]string

// Service collects the errors of all clusters, and tells other replicas those of its own.
type Service struct {
	checkerrorspb.UnimplementedCheckErrorsServer
	Sources []Source
	*exchange.Exchange

	mu     sync.Mutex
	recent map[catalog.SetKey]answer
}

type answer struct {
	errors map[string]string
	at     time.Time
}

// Feature returns the service that other replicas call. The operator API finds it among the snapshots.
func (x *Service) Feature() feature.Feature {
	return feature.Feature{
		Register: func(r grpc.ServiceRegistrar) { checkerrorspb.RegisterCheckErrorsServer(r, x) },
		Snapshot: func() feature.Snapshot { return x },
	}
}

// Examine implements [feature.Snapshot]. It finds nothing.
func (x *Service) Examine(*feature.Facts) []feature.Problem { return nil }

// List implements [checkerrorspb.CheckErrorsServer].
func (x *Service) List(_ context.Context, r *checkerrorspb.ListRequest) (*checkerrorspb.ErrorList, error) {
	name, err := catalog.ParseServiceName(r.GetService())
	if err != nil {
		return nil, apierror.Invalid("%.300s", err)
	}
	list := &checkerrorspb.ErrorList{Errors: map[string]string{}}
	for _, source := range x.Sources {
		for id, text := range source(name) {
			if len(list.Errors) < maxErrors {
				list.Errors[id] = brief.Clip(text, maxText, "...")
			}
		}
	}
	return list, nil
}

// Of returns the known errors of a service, by cluster and then by the ID of the endpoint.
func (x *Service) Of(ctx context.Context, s *catalog.Service) map[string]map[string]string {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	fails := func(h catalog.Health) bool {
		return h == catalog.Unhealthy || h == catalog.Degraded || h == catalog.Draining
	}
	found := make([]map[string]string, len(s.Backends))
	var asking sync.WaitGroup
	for i, b := range s.Backends {
		if slices.ContainsFunc(b.Health, fails) {
			asking.Go(func() { found[i] = x.ofSet(ctx, b.Region, b.Set.SetKey) })
		}
	}
	asking.Wait()
	byCluster := map[string]map[string]string{}
	for i, b := range s.Backends {
		byCluster[b.Set.Cluster] = found[i]
	}
	return byCluster
}

func (x *Service) ofSet(ctx context.Context, region string, set catalog.SetKey) map[string]string {
	x.mu.Lock()
	maps.DeleteFunc(x.recent, func(_ catalog.SetKey, a answer) bool { return time.Since(a.at) >= reuseFor })
	known, isRecent := x.recent[set]
	x.mu.Unlock()
	if isRecent {
		return known.errors
	}
	errors := x.askOwner(ctx, region, set).GetErrors()
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.recent == nil {
		x.recent = map[catalog.SetKey]answer{}
	}
	x.recent[set] = answer{errors, time.Now()}
	return errors
}

// askOwner returns nil if the owner does not answer. The caller then knows only that a check fails.
func (x *Service) askOwner(ctx context.Context, region string, set catalog.SetKey) (list *checkerrorspb.ErrorList) {
	var owner string
	x.Members.Catalog.Records(region, catalog.RecordCluster, func(r *catalog.Record) bool {
		if r.Cluster.Name == set.Cluster {
			owner = r.Cluster.HealthOwner
		}
		return owner == ""
	})
	request := &checkerrorspb.ListRequest{Service: set.Service.String()}
	if region == x.Members.Self.Region && owner == x.Members.Self.Name {
		list, _ = x.List(ctx, request)
		return list
	}
	if owner == "" {
		return nil
	}
	ask := func(ctx context.Context, conn *grpc.ClientConn, _ exchange.Source) (*checkerrorspb.ErrorList, error) {
		return checkerrorspb.NewCheckErrorsClient(conn).List(ctx, request)
	}
	return exchange.Ask(ctx, x.Exchange, []exchange.Source{{Region: region, Replica: owner}}, askTimeout, ask)[0].Answer
}
