package reachability

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/test/support/must"
)

// sourceSet returns a set without a health check. Its endpoints have the given health, and are named after it, such as api-0.
// Sets have the same addresses, and different ports.
func sourceSet(name string, protocol catalog.Protocol, health ...catalog.Health) *catalog.EndpointSet {
	set := &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: "c", Service: catalog.ServiceName{Namespace: "n", Name: name}},
		Source: "kube",
		Ports:  []catalog.Port{{Name: "main", Number: uint16(crc32.ChecksumIEEE([]byte(name))), Protocol: protocol}},
	}
	for i, h := range health {
		address := netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{ID: fmt.Sprintf("%s-%d", name, i), Address: address, Weight: 1, Health: h})
	}
	return set
}

// investigateSets probes the unreachable cluster c of region r, which has these sets, until the test ends.
// An endpoint that does not answer times out.
func investigateSets(t *testing.T, answers func(endpoint string) bool, sets ...*catalog.EndpointSet) *Observer {
	o := observeSets(t, answers, sets...)
	o.SilentClusters = func() map[string]string { return map[string]string{"c": "r"} }
	go func() { _ = o.Run(t.Context()) }()
	return o
}

// observeSets returns the observer of investigateSets before it runs.
func observeSets(t *testing.T, answers func(endpoint string) bool, sets ...*catalog.EndpointSet) *Observer {
	c := catalog.New("home", "home")
	records := []catalog.Record{{Cluster: &catalog.Cluster{Name: "c"}}}
	for _, set := range sets {
		records = append(records, catalog.Record{Set: set})
	}
	must.OK(t, c.Reset(catalog.Snapshot{Region: "r", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()))
	once := func(ctx context.Context, target probe.Target) error {
		if answers(target.Endpoint) {
			return nil
		}
		select {
		case <-ctx.Done():
		case <-time.After(target.Check.Timeout):
		}
		return errors.New("no answer")
	}
	return New(c, fixedRTTGossip(10*time.Millisecond), once, slog.New(slog.DiscardHandler))
}

func healthyEndpoints(c *catalog.Catalog) (ids []string) {
	for _, s := range c.Services() {
		for i, h := range s.Backends[0].Health {
			if h == catalog.Healthy {
				ids = append(ids, s.Backends[0].Set.Endpoints[i].ID)
			}
		}
	}
	return ids
}

func TestSweepJudgesEachEndpoint(t *testing.T) {
	db := sourceSet("db", catalog.TCP, catalog.Healthy)
	db.Check = &catalog.Check{Kind: catalog.CheckTCP, Timeout: time.Second}
	api := sourceSet("api", catalog.TCP, catalog.Healthy, catalog.Healthy)
	syslog := sourceSet("syslog", catalog.UDP, catalog.Healthy)
	starting := sourceSet("web", catalog.TCP, catalog.Healthy, catalog.Unhealthy)
	for _, tt := range []struct {
		name            string
		sets            []*catalog.EndpointSet
		answer, healthy []string
		answering       int
	}{
		{
			name:   "a managed database outlives the machines",
			sets:   []*catalog.EndpointSet{api, db},
			answer: []string{"db-0"}, healthy: []string{"db-0"}, answering: 1,
		},
		{
			name:   "only the replicas are lost",
			sets:   []*catalog.EndpointSet{api, db, syslog},
			answer: []string{"api-0", "api-1", "db-0"}, healthy: []string{"api-0", "api-1", "db-0", "syslog-0"}, answering: 3,
		},
		{
			name:   "one machine is lost too",
			sets:   []*catalog.EndpointSet{api, db, syslog},
			answer: []string{"api-1", "db-0"}, healthy: []string{"api-1", "db-0", "syslog-0"}, answering: 2,
		},
		{
			name:   "a UDP service shares the fate of most endpoints",
			sets:   []*catalog.EndpointSet{api, db, syslog},
			answer: []string{"db-0"}, healthy: []string{"db-0"}, answering: 1,
		},
		{
			name:   "a pod that is not ready accepts connections",
			sets:   []*catalog.EndpointSet{starting},
			answer: []string{"web-0", "web-1"}, healthy: []string{"web-0"}, answering: 1,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := investigateSets(t, func(endpoint string) bool { return slices.Contains(tt.answer, endpoint) }, tt.sets...)
				time.Sleep(2500 * time.Millisecond)
				if got := healthyEndpoints(o.catalog); !slices.Equal(got, tt.healthy) {
					t.Errorf("the healthy endpoints are %v, want %v", got, tt.healthy)
				}
				if got := o.Answering("r"); got != tt.answering {
					t.Errorf("%d endpoints count as answering, want %d", got, tt.answering)
				}
			})
		})
	}
}

// Probing all 10,000 endpoints takes two minutes once they time out. The region first loses its replicas, and later its machines.
func TestSweepWithdrawsALargeRegionBeforeItHasProbedEveryEndpoint(t *testing.T) {
	for _, tt := range []struct {
		name string
		// lastAnswers is how many probes of the next sweep pass before the machines are lost.
		lastAnswers int64
		within      time.Duration
	}{
		{"between two sweeps", 0, 10 * time.Second},
		{"during a sweep", 19, 15 * time.Second}, // those that answered must fail in two more sweeps
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sets := []*catalog.EndpointSet{sourceSet("db", catalog.TCP, catalog.Healthy)}
				for i := range 100 {
					sets = append(sets, sourceSet(fmt.Sprint("s", i), catalog.TCP, slices.Repeat([]catalog.Health{catalog.Healthy}, 100)...))
				}
				var down atomic.Bool
				var late atomic.Int64
				answers := func(endpoint string) bool { return endpoint == "db-0" || !down.Load() || late.Add(1) <= tt.lastAnswers }
				o := investigateSets(t, answers, sets...)
				time.Sleep(30*time.Second + sweepEvery/2)
				if got := len(healthyEndpoints(o.catalog)); got != 10_001 {
					t.Fatalf("all endpoints answer, but only %d are healthy", got)
				}
				down.Store(true)
				time.Sleep(tt.within)
				if got := len(healthyEndpoints(o.catalog)); got > 1 {
					t.Errorf("%v after the machines were lost, %d endpoints are healthy", tt.within, got)
				}
				down.Store(false)
				time.Sleep(30 * time.Second)
				if got := len(healthyEndpoints(o.catalog)); got != 10_001 {
					t.Errorf("30 s after the machines came back, only %d endpoints are healthy", got)
				}
			})
		})
	}
}

// A firewall hides api from this replica, but lets the health checks of db through.
func TestSweepIsNotHeldUpByEndpointsBehindAFirewall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := sourceSet("db", catalog.TCP, catalog.Healthy, catalog.Healthy, catalog.Healthy)
		db.Check = &catalog.Check{Kind: catalog.CheckTCP, Timeout: 10 * time.Millisecond, UnhealthyThreshold: 2}
		var failed, returned atomic.Bool
		answers := func(endpoint string) bool { return endpoint != "api-0" && (endpoint != "db-0" || !failed.Load()) }
		o := observeSets(t, answers, sourceSet("api", catalog.TCP, catalog.Healthy), db)
		o.SilentClusters = func() map[string]string {
			if returned.Load() {
				return map[string]string{}
			}
			return map[string]string{"c": "r"}
		}
		go func() { _ = o.Run(t.Context()) }()
		time.Sleep(4300 * time.Millisecond)
		failed.Store(true)
		time.Sleep(2200 * time.Millisecond)
		if got, want := healthyEndpoints(o.catalog), []string{"db-1", "db-2"}; !slices.Equal(got, want) {
			t.Errorf("two checks after db-0 has failed, the healthy endpoints are %v, want %v", got, want)
		}
		returned.Store(true)
		wait.Wake(o.Changed)
		time.Sleep(500 * time.Millisecond)
		if got, want := healthyEndpoints(o.catalog), []string{"api-0", "db-1", "db-2"}; !slices.Equal(got, want) {
			t.Errorf("after the cluster has returned, the healthy endpoints are %v, want %v", got, want)
		}
	})
}

// Each case withdraws db-0, which never answers again. The cluster's replicas return in between, and still report it as healthy.
func TestSweepKeepsAFailedEndpointWithdrawnWhenItsClusterReturns(t *testing.T) {
	type change struct {
		at     time.Duration
		silent bool
	}
	for _, tt := range []struct {
		name string
		// failing are the endpoints that stop answering after the first sweep.
		failing []string
		changes []change
	}{
		{"most endpoints have failed once", []string{"db-0", "db-1"}, []change{{1500 * time.Millisecond, false}}},
		{"the cluster is lost again", []string{"db-0"}, []change{{2500 * time.Millisecond, false}, {3000 * time.Millisecond, true}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := sourceSet("db", catalog.TCP, catalog.Healthy, catalog.Healthy, catalog.Healthy)
				db.Check = &catalog.Check{Kind: catalog.CheckTCP, Timeout: 10 * time.Millisecond, UnhealthyThreshold: 2}
				began := time.Now()
				answers := func(endpoint string) bool {
					return time.Since(began) < time.Second || !slices.Contains(tt.failing, endpoint)
				}
				o := observeSets(t, answers, db)
				o.SilentClusters = func() map[string]string {
					silent := true
					for _, c := range tt.changes {
						if time.Since(began) >= c.at {
							silent = c.silent
						}
					}
					if !silent {
						return map[string]string{}
					}
					return map[string]string{"c": "r"}
				}
				go func() { _ = o.Run(t.Context()) }()
				time.Sleep(tt.changes[0].at - 100*time.Millisecond)
				for ; time.Since(began) < 6*time.Second; time.Sleep(50 * time.Millisecond) {
					if slices.Contains(healthyEndpoints(o.catalog), "db-0") {
						t.Fatalf("db-0 is healthy after %s", time.Since(began))
					}
				}
			})
		})
	}
}

func TestSweepProbesASharedPortOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sets []*catalog.EndpointSet
		for i := range 100 {
			sets = append(sets, sourceSet(fmt.Sprint("s", i), catalog.TCP, catalog.Healthy))
			sets[i].Ports = sets[0].Ports
		}
		var probes atomic.Int32
		o := observeSets(t, func(string) bool { return probes.Add(1) > 0 }, sets...)
		q := o.newSweeper("r", "c")
		q.sweep(t.Context())
		if probes.Load() != 1 || q.findings.answering() != 100 {
			t.Errorf("expected one probe for 100 endpoints, found %d for %d", probes.Load(), q.findings.answering())
		}
	})
}

// zonedSets returns services with one endpoint in each of the given zones. An endpoint's ID ends with its zone.
func zonedSets(services int, zones ...string) (sets []*catalog.EndpointSet) {
	for i := range services {
		set := sourceSet(fmt.Sprint("s", i), catalog.TCP, slices.Repeat([]catalog.Health{catalog.Healthy}, len(zones))...)
		set.Ports[0].Number = uint16(1 + i)
		for j, zone := range zones {
			set.Endpoints[j].Zone = zone
			set.Endpoints[j].ID += zone
		}
		sets = append(sets, set)
	}
	return sets
}

// With 1,200 endpoints in three zones, every third one is exactly one zone.
func TestSweepWithdrawsExactlyALostZone(t *testing.T) {
	for name, sets := range map[string][]*catalog.EndpointSet{
		"a regular cluster": zonedSets(400, "a", "b", "c"),
		"10,000 endpoints":  zonedSets(2000, "a", "a", "b", "b", "b"),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				isLost := func(endpoint string) bool { return strings.HasSuffix(endpoint, "a") }
				o := investigateSets(t, func(endpoint string) bool { return !isLost(endpoint) }, sets...)
				want := len(slices.DeleteFunc(healthyEndpoints(o.catalog), isLost))
				time.Sleep(2 * time.Second)
				for began := time.Now(); time.Since(began) < 20*time.Second; time.Sleep(500 * time.Millisecond) {
					if got := healthyEndpoints(o.catalog); len(got) != want || slices.ContainsFunc(got, isLost) {
						t.Fatalf("after %v, %d endpoints are healthy, want the %d of the other zones", time.Since(began), len(got), want)
					}
				}
			})
		})
	}
}

// One host has a tenth of 5,000 endpoints.
func TestSweepProbesTheHostOfADeadEndpointFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		isLost := func(endpoint string) bool { return strings.HasSuffix(endpoint, "-0a") }
		o := investigateSets(t, func(endpoint string) bool { return !isLost(endpoint) }, zonedSets(500, slices.Repeat([]string{"a"}, 10)...)...)
		time.Sleep(7 * time.Second)
		if got := healthyEndpoints(o.catalog); len(got) != 4500 || slices.ContainsFunc(got, isLost) {
			t.Errorf("%d endpoints are healthy, want the 4500 of the other hosts", len(got))
		}
	})
}

// Only the clients can reach the servers. The standby was known to fail its check, and must not get their calls.
func TestSweepThatReachesNothingKeepsTheLastKnownHealth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := sourceSet("db", catalog.TCP, catalog.Healthy, catalog.Unknown)
		db.Source, db.Check = "file", &catalog.Check{Kind: catalog.CheckTCP, Timeout: time.Second}
		o := investigateSets(t, func(string) bool { return false }, db)
		time.Sleep(5 * time.Second)
		if got := healthyEndpoints(o.catalog); len(got) > 0 {
			t.Errorf("%v are shown as healthy", got)
		}
		res := locality.Resolve(locality.Input{Service: o.catalog.Service(db.Service), Conditions: o.catalog.Conditions()})
		endpoints := res.Priorities[0].Localities[0].Endpoints
		if endpoints[0].Weight == 0 || endpoints[1].Weight > 0 || !res.Stale {
			t.Errorf("the weights are %d and %d, want a stale answer with only the primary", endpoints[0].Weight, endpoints[1].Weight)
		}
	})
}

func TestSweepIsNotStricterThanTheCheck(t *testing.T) {
	for name, answer := range map[string]func(attempt int32) (after time.Duration){
		"the check allows a slow response": func(int32) time.Duration { return 3 * time.Second },
		"the first packet is lost":         func(attempt int32) time.Duration { return time.Hour * time.Duration(max(0, 2-attempt)) },
	} {
		synctest.Test(t, func(t *testing.T) {
			db := sourceSet("db", catalog.TCP, catalog.Healthy)
			db.Check = &catalog.Check{Kind: catalog.CheckHTTP, Timeout: 5 * time.Second, UnhealthyThreshold: 2}
			o := observeSets(t, nil, db)
			var attempts atomic.Int32
			o.once = func(ctx context.Context, target probe.Target) error {
				after := answer(attempts.Add(1))
				if !wait.For(ctx, min(after, target.Check.Timeout)) || after > target.Check.Timeout {
					return errors.New("no answer")
				}
				return nil
			}
			o.newSweeper("r", "c").sweep(t.Context())
			if len(healthyEndpoints(o.catalog)) != 1 {
				t.Errorf("%s: the endpoint is withdrawn", name)
			}
		})
	}
}

func TestSlowCheckDoesNotDelayTheOtherResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := sourceSet("web", catalog.TCP, catalog.Healthy)
		slow := sourceSet("slow", catalog.TCP, catalog.Healthy)
		web.Check = &catalog.Check{Kind: catalog.CheckHTTP, Timeout: time.Second}
		slow.Check = &catalog.Check{Kind: catalog.CheckHTTP, Timeout: 10 * time.Second}
		o := investigateSets(t, func(string) bool { return false }, sourceSet("api", catalog.TCP, catalog.Healthy), slow, web)
		time.Sleep(1500 * time.Millisecond)
		if got := healthyEndpoints(o.catalog); !slices.Equal(got, []string{"slow-0"}) {
			t.Errorf("the healthy endpoints are %v, want only the one whose check has not ended", got)
		}
	})
}
