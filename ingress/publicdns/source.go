package publicdns

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/source"
)

const (
	// round is the time between two readiness checks of an Envoy.
	round = 500 * time.Millisecond
	// startTime is how long Envoys may take to connect again, with their backoff, after all replicas were down.
	startTime = time.Minute
	// reconnectTime is how long they usually take.
	reconnectTime = 3 * time.Second
)

// Source is the [source.Source] of the cluster's public host names.
type Source struct {
	Zone, Region, Cluster string
	Directory             ingress.Directory
	Catalog               *catalog.Catalog
	// Envoys returns those that are connected to a replica of the cluster.
	Envoys func(context.Context) []Connection

	report atomic.Pointer[Report]
}

// Run implements [source.Source].
func (s *Source) Run(ctx context.Context, out func(source.Update)) error {
	names := &balancers{lookup: func(ctx context.Context, host string) ([]netip.Addr, error) {
		return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	}}
	var lookups sync.WaitGroup
	defer lookups.Wait()
	lookups.Go(func() { names.run(ctx, s.Directory) })
	watch := s.Catalog.Watch()
	defer watch.Close()

	envoys := &fleet{check: checkReadiness, states: map[traffic.Name]map[Envoy]envoyState{}}
	listeners := &prober{probe: probeListener, timeout: checkTimeout}
	accounted := map[string]bool{}
	var last *inputs
	var sets []*catalog.EndpointSet
	var readySince time.Time
	for wait.Poll(ctx, round) {
		if !s.Directory.Ready() {
			continue
		}
		if last == nil {
			readySince = time.Now()
		}
		changed := s.checkAll(ctx, envoys, listeners)
		changed = concernsPublicNames(watch.Take()) || changed
		in := &inputs{
			zone:         s.Zone,
			region:       s.Region,
			cluster:      s.Cluster,
			gateways:     s.Directory.Gateways(),
			envoys:       envoys.states,
			balancers:    names.current(),
			published:    s.published,
			starting:     time.Since(readySince) < startTime,
			reconnecting: time.Since(readySince) < reconnectTime,
			accounted:    accounted,
			probes:       listeners.states,
		}
		if !changed && in.isLike(last) {
			continue
		}
		next, refusals := in.plan()
		if listeners.setTargets(in.targets) { // no address is published before its first probe
			listeners.update(ctx, time.Now())
			in.probes = listeners.states
			next, refusals = in.plan()
		}
		if ctx.Err() != nil { // checks that were canceled say nothing
			break
		}
		s.report.Store(&Report{Refusals: refusals, Defects: in.defects.sorted(), SharedAddresses: in.shared.sorted()})
		last, sets = in, keepUnchanged(sets, next)
		out(source.Update{Sets: sets})
	}
	return nil
}

// checkAll runs one round of checks and probes side by side, and reports whether a result has changed.
func (s *Source) checkAll(ctx context.Context, envoys *fleet, listeners *prober) bool {
	var probing sync.WaitGroup
	listenersChanged := false
	if len(listeners.states) > 0 {
		probing.Go(func() { listenersChanged = listeners.update(ctx, time.Now()) })
	}
	envoysChanged := envoys.update(ctx, s.Envoys(ctx), time.Now())
	probing.Wait()
	return envoysChanged || listenersChanged
}

// isLike compares what has no signal of change. last may be nil.
func (in *inputs) isLike(last *inputs) bool {
	return last != nil && in.starting == last.starting && in.reconnecting == last.reconnecting &&
		slices.Equal(in.gateways, last.gateways) && sameAddresses(in.balancers, last.balancers)
}

func concernsPublicNames(ch catalog.Changes) bool {
	return ch.All || slices.ContainsFunc(ch.Services, func(name catalog.ServiceName) bool { return name.Namespace == publiczone.Namespace })
}

// published returns the sets of a service that the export rules allow, so that a refused cluster holds no name.
func (s *Source) published(name catalog.ServiceName) []catalog.Backend {
	if service := publiczone.PublicPart(s.Catalog.Service(name)); service != nil {
		return service.Backends
	}
	return nil
}

// keepUnchanged replaces the sets in next that equal an old one with that one.
func keepUnchanged(old, next []*catalog.EndpointSet) []*catalog.EndpointSet {
	for i, set := range next {
		if at, found := source.Find(old, set.Service); found && source.Compare(old[at], set) == source.Same {
			next[i] = old[at]
		}
	}
	return next
}

// Report returns what is wrong with the cluster's host names.
func (s *Source) Report() Report {
	if report := s.report.Load(); report != nil {
		return *report
	}
	return Report{}
}
