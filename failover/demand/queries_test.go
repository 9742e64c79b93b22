package demand

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
)

func TestEstimateIgnoresAFailover(t *testing.T) {
	// The region's clients send 100 requests a second. At 60 s another region fails, and adds its 80. The query averages a minute.
	e, start := estimate{lag: lagOf("rate(requests[1m])")}, time.Now()
	for second := 0.0; second <= 300; second += 10 {
		inflow := 0.0
		if second >= 60 {
			inflow = 80
		}
		e.correct(start.Add(time.Duration(second)*time.Second), prediction{correction: -inflow, moved: -inflow, total: 1000})
		e.observe(100 + inflow*min(1, (second-60)/60))
		if e.rate != 100 {
			t.Fatalf("after %g s the estimate is %g", second, e.rate)
		}
	}
	e.observe(230)
	if e.rate != 150 {
		t.Errorf("expected a later rise of 50 to be followed, found %g", e.rate)
	}
}

// The region has room for 90 of its clients' 156 requests a second. The others overestimate their own demand by 60.
func TestAFullRegionKeepsItsEstimateWhenOthersGetLessThanPredicted(t *testing.T) {
	e := estimate{rate: 156}
	e.correct(time.Now(), prediction{correction: 72, moved: 72, surplusElsewhere: -60, utilization: 87.0 / 90, total: 1000})
	if e.observe(87); e.rate != 156 {
		t.Errorf("the estimate is %g", e.rate)
	}
}

// The clients of west overload its one endpoint with 300 requests a second, and keep their connections. East has 20 more.
func TestEstimateStopsAtTheLoadOfAllRegions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const policy = `{"capacity": {"requestsPerEndpoint": 250, "load": {"prometheus": "main", "query": "$region"}}}`
		n := newNetwork(t, policy, threeReplicas...)
		w0, e0 := n.replicas[0], n.replicas[2]
		var west atomic.Int64
		west.Store(300)
		for _, r := range n.replicas {
			r.Query = func(_ context.Context, _, region string) (float64, error) {
				return map[string]float64{"west": float64(west.Load()), "east": 20}[region], nil
			}
		}
		w0.start(w0.lead)
		e0.start(e0.lead)
		e0.expect(time.Hour, map[string]float64{"west": 320, "east": 0}) // the loads cannot tell whose the 20 are
		west.Store(100)
		e0.expect(10*time.Minute, map[string]float64{"west": 100, "east": 20})
	})
}

func TestLagOf(t *testing.T) {
	for query, want := range map[string]time.Duration{
		"job:requests:rate":                     90 * time.Second,
		"rate(a[15s])":                          90 * time.Second,
		"sum(rate(a[2m])) + sum(rate(b[ 5m ]))": 330 * time.Second,
		"max_over_time(a[9999h:1m])":            time.Hour + 30*time.Second,
	} {
		if got := lagOf(query); got != want {
			t.Errorf("%s: expected %s, found %s", query, want, got)
		}
	}
}

func (r *replica) expectGap(after time.Duration, want string) {
	r.net.t.Helper()
	time.Sleep(after)
	var found []string
	for _, gap := range Gaps(r.Catalog.Service(checkout), r.Catalog.Conditions()) {
		found = append(found, gap.Found)
	}
	if text := strings.Join(found, "; "); !strings.Contains(text, want) || (want == "") != (text == "") {
		r.net.t.Fatalf("%s: expected the gap %q, found %q", r.self.Name, want, text)
	}
}

func TestFailingQueryKeepsItsValueAndThenIsUnknown(t *testing.T) {
	for name, failure := range map[string]func() (float64, error){
		"connection refused": func() (float64, error) { return 0, errors.New("connection\nrefused") },
		"found NaN":          func() (float64, error) { return math.NaN(), nil },
		"found -1":           func() (float64, error) { return -1, nil },
	} {
		synctest.Test(t, func(t *testing.T) {
			const policy = `{"capacity": {"requestsPerEndpoint": 1000, "load": {"prometheus": "main", "query": "load{region='$region'}"}}}`
			n := newNetwork(t, policy, threeReplicas...)
			w0, w1, e0 := n.replicas[0], n.replicas[1], n.replicas[2]
			var fails atomic.Bool
			for _, r := range n.replicas {
				r.Query = func(_ context.Context, server, query string) (float64, error) {
					if server != "main" || query != "load{region='west'}" {
						return 50, nil
					} else if fails.Load() {
						return failure()
					}
					return 100, nil
				}
			}
			stepDown := w0.start(w0.lead)
			e0.expectGap(15*time.Second, "east has not queried its load yet")
			e0.start(e0.lead)
			both := map[string]float64{"west": 100, "east": 50}
			e0.expect(time.Minute, both)
			e0.expectGap(0, "")

			fails.Store(true)
			e0.expectGap(trustedFor-time.Minute, "")
			if overdue := Overdue(e0.Catalog.Service(checkout)); len(overdue) != 1 || !strings.Contains(overdue[0].Found, name) {
				t.Errorf("expected the failure to be reported before the value is unknown, found %v", overdue)
			}
			e0.expectGap(2*time.Minute, "the query of its load fails in west: ")
			stepDown()
			w1.start(w1.lead)
			e0.expectGap(time.Minute, name)
			e0.expect(0, both)
			fails.Store(false)
			e0.expectGap(20*time.Second, "")
		})
	}
}

func TestSmallQueriedLoadIsFollowed(t *testing.T) {
	k := key{service: checkout, client: catalog.Locality{Region: "west"}, source: catalog.Queried}
	p := newPublication(nil)
	for tenths := 40; tenths <= 80; tenths++ { // a query's average rises slowly
		load := float64(tenths) / 10
		p.step(rates{k: load})
		if published := float64(p.filters[k].published); published*1.05 < load {
			t.Fatalf("a load of %g is published as %g", load, published)
		}
	}
}

func TestLookupsRevealUnreportedDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, `{"capacity": {"requestsPerEndpoint": 10, "unreportedDemand": {"east/a": 5}}}`, threeReplicas...)
		w0, w1, e0 := n.replicas[0], n.replicas[1], n.replicas[2]
		lookup := time.Now()
		for _, r := range []*replica{w0, e0} {
			r.LookedUp = func(_ context.Context, since time.Time) map[catalog.ServiceName][]string {
				if lookup.Before(since) {
					return nil
				}
				return map[catalog.ServiceName][]string{checkout: {r.self.Region}}
			}
		}
		const gap = "clients look it up in west, and the demand of those without a sidecar is unknown"
		stepDown := w0.start(w0.lead)
		e0.start(e0.lead)
		e0.expectGap(time.Minute, gap)
		stepDown()
		w1.start(w1.lead) // it has not seen the lookup
		e0.expectGap(lookupsFor-time.Minute, gap)
		e0.expectGap(2*time.Minute, "")
	})
}

// The clients of west send 300 requests a second, and those of east 200. Then some or all of west is evacuated.
func TestDemandIsTheSameWhetherOrNotClientsFollow(t *testing.T) {
	for name, test := range map[string]struct{ evacuated, moved float64 }{
		"all follow":                   {1, 1},
		"all keep their connections":   {1, 0},
		"half keep their connections":  {1, 0.5},
		"a partial evacuation":         {0.5, 0.5},
		"nobody follows a partial one": {0.5, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const policy = `{"capacity": {"requestsPerEndpoint": 1000, "load": {"prometheus": "main", "query": "$region"}}}`
				n := newNetwork(t, policy, threeReplicas...)
				w0, e0 := n.replicas[0], n.replicas[2]
				start := time.Now().Add(3 * time.Minute)
				var surge atomic.Int64
				for _, r := range n.replicas {
					r.Query = func(_ context.Context, _, region string) (float64, error) {
						moved := 300 * test.moved * min(1, max(0, time.Since(start).Minutes())) // the query averages a minute
						return map[string]float64{"west": 300 - moved, "east": 200 + moved + float64(surge.Load())}[region], nil
					}
				}
				w0.start(w0.lead)
				e0.start(e0.lead)
				both := map[string]float64{"west": 300, "east": 200}
				e0.expect(time.Until(start), both)
				n.evacuateWest(test.evacuated)
				for range 60 {
					e0.expect(10*time.Second, both)
				}
				surge.Store(100)
				e0.expect(3*time.Minute, map[string]float64{"west": 300, "east": 300})
			})
		})
	}
}

func (n *network) evacuateWest(share float64) {
	e := catalog.ScopedEvacuation{
		Scope: catalog.Scope{Region: "west"}, Target: uint32(share * 1e6), Shape: catalog.Shape{Hold: catalog.Duration(time.Hour)}, Started: time.Now(),
	}
	spec, _ := json.Marshal(e)
	o := &catalog.Object{ObjectKey: e.Scope.Key(catalog.KindScopedEvacuation), Version: catalog.ObjectVersion{Generation: 1, Region: "west"}, Spec: spec}
	for _, r := range n.replicas {
		snapshot := r.snapshots["west"]
		snapshot.Version.Seq++
		snapshot.Records = append(snapshot.Records, catalog.Record{Object: o})
		r.Catalog.Reset(snapshot, time.Now())
	}
}
