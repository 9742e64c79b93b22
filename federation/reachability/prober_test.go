package reachability

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/testcatalog"
)

// fixedRTTGossip is a Gossip that reports this round-trip time to region r, or none if it is 0.
type fixedRTTGossip time.Duration

func (d fixedRTTGossip) Reach() (map[string]bool, bool) { return nil, false }

func (d fixedRTTGossip) RTTs() map[string]time.Duration {
	return map[string]time.Duration{"r": time.Duration(d)}
}

// silentGossip is a Gossip that finds region r silent.
type silentGossip struct{ fixedRTTGossip }

func (silentGossip) Reach() (map[string]bool, bool) { return map[string]bool{"r": true}, false }

func publishedReach(o *Observer) catalog.Reach {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.published.Regions["r"]
}

// distantProber answers probes after three round trips, as over TLS.
type distantProber time.Duration

func (f distantProber) once(ctx context.Context, t probe.Target) error {
	if time.Duration(f)*3 > t.Check.Timeout {
		return errors.New("no answer")
	}
	return nil
}

// The timeout of a health check suits a nearby endpoint. A probe of another region therefore gets extra time: three times the
// measured round trip, or three times 250 ms without a measurement, but at most a second. The fake endpoint answers after three
// actual round trips.
func TestProbeTimeoutIncludesRoundTrips(t *testing.T) {
	c := testcatalog.Region(t, 1, 1)
	targets := probe.Targets(c.Services()[0].Backends[0].Set)
	targets[0].Check.Timeout = 50 * time.Millisecond // long enough only for a nearby endpoint
	for _, tt := range []struct {
		name             string
		measured, actual time.Duration
		answers          bool
	}{
		{name: "150 ms, measured", measured: 150 * time.Millisecond, actual: 150 * time.Millisecond, answers: true},
		{name: "150 ms, not measured yet", measured: 0, actual: 150 * time.Millisecond, answers: true},
		{name: "ten times farther than measured", measured: 10 * time.Millisecond, actual: 100 * time.Millisecond, answers: false},
		{name: "so far that waiting would hold up the verdict", measured: 5 * time.Second, actual: 5 * time.Second, answers: false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := New(c, fixedRTTGossip(tt.measured), distantProber(tt.actual).once, slog.New(slog.DiscardHandler))
			q := prober{Observer: o, region: "r"}
			if got := o.once(t.Context(), withExtraTime(targets[0], q.extraTimeout())) == nil; got != tt.answers {
				t.Errorf("expected that it answers: %v, found %v", tt.answers, got)
			}
		})
	}
}

// stoppableProber answers probes while it is up, and else lets them time out.
type stoppableProber struct{ down atomic.Bool }

func (s *stoppableProber) once(ctx context.Context, t probe.Target) error {
	if !s.down.Load() {
		return nil
	}
	select {
	case <-ctx.Done():
	case <-time.After(t.Check.Timeout):
	}
	return errors.New("no answer")
}

// The replicas of a region with 5,000 endpoints are unreachable. It is ControlPlaneLost while endpoints answer, and otherwise Out.
func TestVerdictFollowsLaterLossOfLargeRegion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const services, endpointsEach = 500, 10
		c := testcatalog.Region(t, services, endpointsEach) // the region is named r
		workloads := &stoppableProber{}
		o := New(c, silentGossip{}, workloads.once, slog.New(slog.DiscardHandler))
		go func() { _ = o.Run(t.Context()) }()
		verdict := func() catalog.Reach { return publishedReach(o) }
		time.Sleep(20 * time.Second) // some sweeps find everything alive
		if v := verdict(); v != catalog.ControlPlaneLost {
			t.Errorf("the workloads answer, and the region is %s, want ControlPlaneLost", v)
		}
		workloads.down.Store(true)
		time.Sleep(15 * time.Second)
		if v := verdict(); v != catalog.Out {
			t.Errorf("15 s after the last workload died the region is %s, want Out", v)
		}
		workloads.down.Store(false)
		time.Sleep(15 * time.Second)
		if v := verdict(); v != catalog.ControlPlaneLost {
			t.Errorf("15 s after the workloads came back the region is %s, want ControlPlaneLost", v)
		}
	})
}

// A probe of region r gets three round trips of extra time. The round trip is this replica's measurement, or else the latency
// that its region has published, or else a default. fixedRTTGossip(0) has no measurement.
func TestExtraTimeoutUsesPublishedLatency(t *testing.T) {
	c := catalog.New("own", "own")
	q := prober{Observer: New(c, fixedRTTGossip(0), nil, slog.New(slog.DiscardHandler)), region: "r"}
	if found := q.extraTimeout(); found != trips*unknownTravelTime {
		t.Errorf("expected the default without any measurement, found %v", found)
	}

	// The local region publishes a latency of 90 ms to r.
	distances := catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindDistances, Name: "own"},
		Spec:      []byte(`{"rtt":{"r":"90ms"}}`),
		Version:   catalog.ObjectVersion{Generation: 1, Region: "own"},
	}
	snapshot := catalog.Snapshot{Region: "own", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: []catalog.Record{{Object: &distances}}}
	must.OK(t, c.Reset(snapshot, time.Now()))
	if found := q.extraTimeout(); found != trips*90*time.Millisecond {
		t.Errorf("expected what the region published, found %v", found)
	}
	q.gossip = fixedRTTGossip(100 * time.Millisecond)
	if found := q.extraTimeout(); found != trips*100*time.Millisecond {
		t.Errorf("expected what was measured here, found %v", found)
	}
}

// Successive batches of at most sweepLimit endpoints visit every endpoint, and then start over.
func TestSweepsCoverEveryEndpoint(t *testing.T) {
	const services, endpointsEach = 130, 10 // more endpoints than two sweeps cover
	c := testcatalog.Region(t, services, endpointsEach)
	q := New(c, fixedRTTGossip(0), nil, slog.New(slog.DiscardHandler)).newSweeper("r", "c")
	for round := range 2 {
		seen := map[probe.Key]bool{}
		for range 3 {
			batch, _ := q.queue.next(q.swept(), sweepLimit)
			if len(batch) > sweepLimit {
				t.Fatalf("round %d: a sweep of %d endpoints", round, len(batch))
			}
			for _, c := range batch {
				seen[c.key()] = true
			}
		}
		if len(seen) != services*endpointsEach {
			t.Fatalf("round %d has %d endpoints, want all", round, len(seen))
		}
	}
}

// The verdict on a dark region comes one wave of probes after the signal, however many clusters it has.
func TestVerdictDoesNotWaitForOtherSweeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcatalog.Region(t, 500, 10)
		workloads := &stoppableProber{}
		workloads.down.Store(true)
		o := New(c, silentGossip{}, workloads.once, slog.New(slog.DiscardHandler))
		for range maxSweeps {
			o.sweeping <- struct{}{}
		}
		go func() { _ = o.Run(t.Context()) }()
		check := c.Services()[0].Backends[0].Set.Check
		time.Sleep(check.Timeout + time.Millisecond)
		if got := publishedReach(o); got != catalog.Out {
			t.Errorf("the region is %s, want Out", got)
		}
	})
}

func BenchmarkSweepQueue(b *testing.B) {
	c := testcatalog.Region(b, 10_000, 10)
	q := New(c, fixedRTTGossip(0), nil, slog.New(slog.DiscardHandler)).newSweeper("r", "c")
	b.ReportAllocs()
	for b.Loop() {
		q.queue.next(q.swept(), sweepLimit)
	}
}

// While a region's replicas are unreachable, this replica probes its endpoints, and finds that e0 has failed. When the region
// returns, its outdated records may still show e0 as healthy. The local result wins until e0 passes a probe, or for 30 s
// (HealthLapse).
func TestSweepKeepsAFailedEndpointWithdrawnAfterTheRegionReturns(t *testing.T) {
	for name, recovers := range map[string]bool{"until it passes": true, "for a limited time": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := testcatalog.Region(t, 1, 2) // region r with one service, and its endpoints e0 and e1
				var recovered atomic.Bool
				once := func(_ context.Context, target probe.Target) error {
					if target.Endpoint == "e0" && !recovered.Load() {
						return errors.New("refused")
					}
					return nil
				}
				ctx, regionReturns := context.WithCancel(t.Context())
				go New(c, fixedRTTGossip(0), once, slog.New(slog.DiscardHandler)).sweepCluster(ctx, t.Context(), "r", "c")
				health := func() catalog.Health { return c.Services()[0].Backends[0].Health[0] }
				time.Sleep(5 * time.Second)
				regionReturns()
				time.Sleep(5 * time.Second)
				if got := health(); got != catalog.Unhealthy {
					t.Fatalf("after the region's return the endpoint is %s, want it unhealthy", got)
				}
				recovered.Store(recovers)
				if !recovers {
					time.Sleep(catalog.HealthLapse)
				}
				time.Sleep(2 * sweepEvery)
				if got := health(); got != catalog.Healthy {
					t.Errorf("in the end the endpoint is %s, want it healthy", got)
				}
			})
		})
	}
}

// onlyRegionGossip is a Gossip that finds region r silent, and knows no other.
type onlyRegionGossip struct{ fixedRTTGossip }

func (onlyRegionGossip) Reach() (map[string]bool, bool) { return map[string]bool{"r": true}, true }

// A moment of isolation would move the traffic of a region that has lost only its replicas, and return it by a ramp.
func TestRegionIsIsolatedOnlyAfterTheProbesHaveFailed(t *testing.T) {
	for _, answers := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			o := observeSets(t, nil, sourceSet("api", catalog.TCP, catalog.Healthy))
			o.once = func(ctx context.Context, _ probe.Target) error {
				if wait.For(ctx, 100*time.Millisecond) && answers {
					return nil
				}
				return errors.New("no answer")
			}
			o.gossip = onlyRegionGossip{}
			go func() { _ = o.Run(t.Context()) }()
			synctest.Wait()
			if o.catalog.Conditions().Isolated {
				t.Error("the region is isolated before any probe has ended")
			}
			time.Sleep(3500 * time.Millisecond)
			if got := o.catalog.Conditions().Isolated; got == answers {
				t.Errorf("the endpoint answers: %t, but isolated is %t", answers, got)
			}
		})
	}
}
