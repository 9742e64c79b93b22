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

// firstImports is how long DNS waits for what it can do without: a leader of the
// own region, the other regions' catalogs on a replica that holds none yet, how far away
// they are or that they are lost, and the clusterset IPs of the own cluster.
const firstImports = 3 * time.Second

// answer opens DNS and xDS once the first catalog is there. It waits for the own region,
// and for a bounded time for the others: a replica must start while remotes are
// down.
func (r *Replica) answer(ctx context.Context) error {
	t := time.NewTicker(50 * time.Millisecond)
	defer t.Stop()
	var since time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
		if !r.ready.Loaded() {
			continue
		}
		if since.IsZero() {
			since = time.Now()
		}
		if r.importsKnown() && r.observer.Knows(r.members.Others()) && r.sourceKnown() && r.vipsKnown() && r.region.IsCurrent() || time.Since(since) > firstImports {
			break
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.serveXDS(ctx) })
	if r.dns != nil {
		g.Go(func() error { return r.dns.Run(ctx) })
		g.Go(func() error { return r.drills.Sampler.Run(ctx) })
	}
	return g.Wait()
}

// xdsPatience is how long xDS waits for the newest state of a region that may have no leader.
const xdsPatience = 15 * time.Second

// serveXDS waits longer than DNS does. Its clients keep what they have meanwhile, and a replica
// that is behind would take services and mTLS policies away from them.
func (r *Replica) serveXDS(ctx context.Context) error {
	if r.xds.Number == 0 {
		return nil
	}
	patience, cancel := context.WithTimeout(ctx, xdsPatience)
	defer cancel()
	for r.region.CatchUp(patience) != nil && wait.For(patience, time.Second) {
	}
	var agreed catalog.Version
	r.region.Read(func(s *state.State) { agreed = s.Version() })
	for (r.catalog.Version(r.card.Replica.Region).Compare(agreed) < 0 || !r.importsKnown()) && wait.For(patience, 20*time.Millisecond) {
	}
	return r.xds.Run(ctx)
}

func (r *Replica) importsKnown() bool {
	for _, region := range r.members.Others() {
		if r.catalog.Version(region) == (catalog.Version{}) {
			return false
		}
	}
	return true
}

// sourceKnown reports whether the services of the own cluster are there, on a
// replica that is to have some.
func (r *Replica) sourceKnown() bool {
	return r.publisher.IsEmpty() || len(r.publisher.Published()) > 0
}

// vipsKnown reports whether the clusterset IPs of the own cluster are there, if it is
// one of Kubernetes.
func (r *Replica) vipsKnown() bool { return r.kube == nil || r.kube.VIPs.Complete() }

// ServeWaiting answers /healthz, and /readyz with what is waited for, until ctx
// ends: in place of a replica that is still to join. It never says ready: that is for
// the replica to say.
func ServeWaiting(ctx context.Context, address string, waiting func() string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("http: %w", err)
	}
	return readiness.Serve(ctx, l, prometheus.NewRegistry(), func() []string {
		return []string{cmp.Or(waiting(), "the replica to start")}
	})
}
