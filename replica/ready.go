package replica

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/replica/readiness"
)

const (
	// startupWait limits how long DNS waits at startup for optional data: a leader of the local region, the
	// catalogs of other regions, their latency or failure, the paths to other networks, and its own health checks.
	startupWait = 3 * time.Second
	// catchUpWait replaces it for the local region while that has a leader. Other replicas then have better answers.
	catchUpWait = 15 * time.Second
	// silenceWait replaces it while a cluster with endpoints has neither answered nor been probed. It may be long dead.
	silenceWait = 6 * time.Second
	// startupPoll is how often a starting replica checks what it waits for.
	startupPoll = 20 * time.Millisecond
)

// serveClients starts DNS and xDS once the local region is loaded. It waits only a limited time for anything else, because a
// replica must start while other replicas and regions are down. [sources.completeness] tells DNS what is still lacking.
func (r *Replica) serveClients(ctx context.Context) error {
	if !awaitStartup(ctx, r.follower.isPastAdmission) {
		return nil
	}
	admitted := time.Now()
	hasCaughtUp := func() bool {
		limit := startupWait
		if _, hasLeader := r.region.Leader(); hasLeader {
			limit = catchUpWait
		}
		return !r.region.Confirmed().IsZero() || time.Since(admitted) > limit
	}
	if !awaitStartup(ctx, hasCaughtUp) {
		return nil
	}
	r.ready.SetLoaded()
	hasTheRest := func() bool {
		isKnown := r.otherRegionsKnown() && r.gateways.Settled() && r.sourceKnown() && r.publisher.HasProbed()
		return (isKnown || time.Since(admitted) > startupWait) && (r.clustersKnown() || time.Since(admitted) > silenceWait)
	}
	if !awaitStartup(ctx, hasTheRest) {
		return nil
	}
	if r.beforeServing != nil {
		r.beforeServing()
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		awaitStartup(ctx, func() bool { return !r.awaitsCluster() || time.Since(admitted) > startupWait }) // for the zones of pods
		return r.serveXDS(ctx)
	})
	if r.dns != nil {
		g.Go(func() error {
			if !awaitStartup(ctx, func() bool { return !r.awaitsCluster() }) {
				return nil
			}
			return r.dns.Run(ctx)
		})
	}
	if r.publicDNS != nil {
		r.publicZone.Records.Refresh()
		g.Go(func() error { return r.publicDNS.Run(ctx) })
	}
	if address := r.cfg.Listen.Outside; address != "" && address != "off" {
		g.Go(func() error { return r.outside.Server.Run(ctx, address) })
	}
	g.Go(func() error { return r.drills.Sampler.Run(ctx) })
	return g.Wait()
}

// awaitStartup waits until a condition holds. It returns false if ctx ends first.
func awaitStartup(ctx context.Context, holds func() bool) bool {
	for !holds() {
		if !wait.For(ctx, startupPoll) {
			return false
		}
	}
	return true
}

// otherRegionsKnown reports whether each other region has a copy and a latency, and is either up to date or found unreachable.
func (r *Replica) otherRegionsKnown() bool {
	others := r.members.Others()
	isCatchingUp := func(region string) bool { return !r.importer.Synced(region) && !r.reach.silent(region) }
	return r.members.AllImported() && r.observer.Knows(others) && !slices.ContainsFunc(others, isCatchingUp)
}

// clustersKnown reports whether each other cluster that has endpoints has answered, or has had its endpoints probed.
func (r *Replica) clustersKnown() bool {
	for _, region := range r.catalog.Known() {
		for _, cluster := range r.catalog.Exporting(region) {
			hasReplied := func(peer catalog.Replica) bool {
				return peer.Cluster == cluster && r.gossip.HasReplied(gossip.NodeName{Region: region, Name: peer.Name})
			}
			if cluster != r.info.Replica.Cluster && !slices.ContainsFunc(r.members.Of(region), hasReplied) && !r.observer.HasSwept(cluster) {
				return false
			}
		}
	}
	return true
}

// xdsStartupWait is how long xDS waits for the latest state of the region, which may have no leader.
const xdsStartupWait = 15 * time.Second

// serveXDS starts xDS, and waits longer for current state than DNS does. Waiting is safe, because xDS clients keep their last
// configuration. Serving outdated state would remove services and mTLS policies from them.
func (r *Replica) serveXDS(ctx context.Context) error {
	if r.xds.Number == 0 { // no xDS port
		return nil
	}
	startupCtx, cancel := context.WithTimeout(ctx, xdsStartupWait)
	defer cancel()
	// Poll for three things in turn: the local region, the other regions, and the paths through the east-west gateways.
	// The loops have no body, because wait.For sleeps, and returns false once its context has ended.
	for r.region.CatchUpCatalog(startupCtx) != nil && wait.For(startupCtx, time.Second) {
	}
	for len(r.members.Awaited()) > 0 && wait.For(startupCtx, 20*time.Millisecond) {
	}
	for start := time.Now(); !r.gateways.Settled() && time.Since(start) < startupWait && wait.For(ctx, 20*time.Millisecond); {
	}
	r.ingress.Sync() // compile the Gateways from that state before the first Envoy connects
	return r.xds.Run(ctx)
}

// sourceKnown reports whether the services of the local cluster are loaded, if the replica has a source. After
// a restart the stored services suffice, and DNS does not wait until the source is read again.
func (r *sources) sourceKnown() bool {
	var set *catalog.EndpointSet
	r.region.Read(func(s *state.State) { set = s.AnySet(r.info.Replica.Cluster) })
	inCatalog := set != nil && r.catalog.Set(r.info.Replica.Region, set.SetKey) != nil
	if set == nil && r.region.Confirmed().IsZero() { // without a leader the log is not applied, and the catalog is the cached one
		inCatalog = slices.Contains(r.catalog.Exporting(r.info.Replica.Region), r.info.Replica.Cluster)
	}
	return r.publisher.IsEmpty() || (inCatalog && !r.publisher.IsFilling()) // IsFilling: only some are written so far
}

// awaitsCluster reports whether DNS must stay closed, because the pods and clusterset IPs of the local Kubernetes cluster are not
// listed yet. The cluster's DNS then asks another replica, or serves its last answer. A replica outside a pod may also be the DNS
// server of machines, so it does not wait for an API server that is down. It refuses only the queries that depend on it.
func (r *sources) awaitsCluster() bool {
	return r.kube != nil && r.kube.IsListing() && (r.pod != nil || !r.kube.IsUnreachable())
}

// ServeWaiting serves /healthz and /readyz until ctx ends, for a replica that has not joined yet. /readyz
// lists what the replica waits for, and never reports ready.
func ServeWaiting(ctx context.Context, address string, waiting func() string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("http: %w", err)
	}
	return readiness.Serve(ctx, l, prometheus.NewRegistry(), func() []string {
		return []string{cmp.Or(waiting(), "the replica to start")}
	})
}
