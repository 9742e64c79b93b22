package federation

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/readiness"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
)

// startupWait limits how long DNS waits at startup for optional data: a leader of the local region, the
// catalogs of other regions if none is cached, their latency or failure, the paths to other networks, and the
// clusterset IPs of the local cluster.
const startupWait = 3 * time.Second

// serveClients starts DNS and xDS once the first catalog is loaded. It waits for the local region, and for a
// limited time for other regions, because a replica must start while those are down.
func (r *Replica) serveClients(ctx context.Context) error {
	t := time.NewTicker(50 * time.Millisecond)
	defer t.Stop()
	var loadedAt time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
		if !r.ready.Loaded() {
			continue
		}
		if loadedAt.IsZero() {
			loadedAt = time.Now()
		}
		// Knows is true once each region has a latency or is found unreachable, and Settled once each gateway and path is probed.
		regionsKnown := r.region.IsCurrent() && r.members.AllImported() && r.observer.Knows(r.members.Others())
		complete := regionsKnown && r.gateways.Settled() && r.vipsKnown() && r.sourceKnown()
		if complete || time.Since(loadedAt) > startupWait {
			break
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.serveXDS(ctx) })
	if r.dns != nil {
		g.Go(func() error { return r.dns.Run(ctx) })
	}
	if r.publicDNS != nil {
		r.publicZone.Records.Refresh()
		g.Go(func() error { return r.publicDNS.Run(ctx) })
	}
	g.Go(func() error { return r.drills.Sampler.Run(ctx) })
	return g.Wait()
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
	for r.follower.catchUp(startupCtx) != nil && wait.For(startupCtx, time.Second) {
	}
	for !r.members.AllImported() && wait.For(startupCtx, 20*time.Millisecond) {
	}
	for start := time.Now(); !r.gateways.Settled() && time.Since(start) < startupWait && wait.For(ctx, 20*time.Millisecond); {
	}
	r.ingress.Sync() // compile the Gateways from that state before the first Envoy connects
	return r.xds.Run(ctx)
}

// sourceKnown reports whether the services of the local cluster are loaded, if the replica has a source. After
// a restart the stored services suffice, and DNS does not wait until the source is read again.
func (r *Replica) sourceKnown() bool {
	var set *catalog.EndpointSet
	r.region.Read(func(s *state.State) { set = s.AnySet(r.info.Replica.Cluster) })
	inCatalog := set != nil && r.catalog.Set(r.info.Replica.Region, set.SetKey) != nil
	return r.publisher.IsEmpty() || (inCatalog && !r.publisher.IsFilling()) // IsFilling: only some are written so far
}

// vipsKnown reports whether the clusterset IPs and the pods of the local Kubernetes cluster are loaded, if there is one.
func (r *Replica) vipsKnown() bool {
	return r.kube == nil || r.kube.VIPs.Complete() && r.kube.Pods.Complete()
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
