package closewatch

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/test/support/must"
)

const roundTrip = 100 * time.Millisecond

var (
	web = catalog.ServiceName{Namespace: "shop", Name: "web"}
	db  = catalog.ServiceName{Namespace: "shop", Name: "db"}
	api = catalog.ServiceName{Namespace: "shop", Name: "api"}
)

// faults are those of the paths from the watching replica in west. Its services run in east and in south.
type faults struct {
	replicasSilent, endpointsSilent, endpointsRefuse bool
	// siblingHears is true if another replica of west still hears east.
	siblingHears, southSilent bool
	// dbAnswers exempts the endpoint of db from the faults of the endpoints.
	dbAnswers bool
}

// network stands in for gossip and for the endpoints.
type network struct {
	*Watcher
	mu    sync.Mutex
	now   faults
	since time.Time
	beats int
	// refusals counts the calls of Refused.
	refusals int
	// forewarned has the times of the calls of Forewarn.
	forewarned []time.Time
	// stall is how long the next call of Beat takes.
	stall atomic.Int64
}

func (n *network) set(f faults) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.now, n.since = f, time.Now()
}

func (n *network) get() faults {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.now
}

func (n *network) Beat(region string) {
	time.Sleep(time.Duration(n.stall.Swap(0)))
	n.mu.Lock()
	defer n.mu.Unlock()
	n.beats++
	time.AfterFunc(roundTrip, func() {
		if region != "east" || !n.get().replicasSilent {
			n.Replied(region)
		}
	})
}

func (n *network) Refused(string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.refusals++
}

func (n *network) Unheard() map[string]time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	ages := map[string]time.Duration{"east": 0, "south": 0}
	if n.now.replicasSilent && !n.now.siblingHears {
		ages["east"] = time.Since(n.since)
	}
	if n.now.southSilent {
		ages["south"] = time.Since(n.since)
	}
	return ages
}

func (n *network) probe(ctx context.Context, _ string, t probe.Target) error {
	switch f := n.get(); {
	case f.dbAnswers && t.Set.Service == db:
	case f.endpointsSilent:
		wait.For(ctx, t.Check.Timeout)
		return errors.New("no answer")
	case f.endpointsRefuse:
		wait.For(ctx, roundTrip)
		return syscall.ECONNREFUSED
	}
	wait.For(ctx, roundTrip)
	return nil
}

// destination returns the region to which a client in west is sent.
func (n *network) destination(service catalog.ServiceName) string {
	res := locality.Resolve(locality.Input{Service: n.Catalog.Service(service), Conditions: n.Catalog.Conditions()})
	return res.Priorities[0].Localities[0].Region
}

// watchEast runs a watcher until the test ends, and returns when it has watched east for a while.
func watchEast(t *testing.T, before faults, subscribers bool) *network {
	n := &network{Watcher: New(nil), now: before}
	n.Catalog = catalog.New("west", "west")
	for _, region := range []string{"east", "south"} {
		records := []catalog.Record{{Cluster: &catalog.Cluster{Name: region}}}
		for _, service := range []catalog.ServiceName{web, db, api} {
			records = append(records, catalog.Record{Set: &catalog.EndpointSet{
				SetKey: catalog.SetKey{Cluster: region, Service: service}, Ports: []catalog.Port{{Number: 80, Protocol: catalog.TCP}},
				Endpoints: []catalog.Endpoint{{ID: "e", Address: netip.MustParseAddr("127.0.0.1"), Health: catalog.Healthy}},
			}})
		}
		must.OK(t, n.Catalog.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()))
	}
	n.Heartbeats, n.Probe, n.Log = n, n.probe, slog.New(slog.DiscardHandler)
	n.HasSubscribers = func() bool { return subscribers }
	n.Lead = 850 * time.Millisecond
	n.Forewarn = func([]catalog.ServiceName) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.forewarned = append(n.forewarned, time.Now())
	}
	go func() { _ = n.Run(t.Context()) }()
	if !subscribers {
		n.Region("east").Use(web)
	}
	time.Sleep(5*time.Second + time.Millisecond)
	return n
}

func TestWatchReactsToFaults(t *testing.T) {
	const never, ms = time.Duration(-1), time.Millisecond
	dark := faults{replicasSilent: true, endpointsSilent: true}
	for _, tt := range []struct {
		name          string
		before, fault faults
		// detour is when the traffic goes to south, and doubted for how much of the next 3 s answers for east wait.
		detour, doubted time.Duration
	}{
		{name: "nothing fails", detour: never},
		{name: "the region goes dark", fault: dark, detour: 1200 * ms, doubted: 2920 * ms},
		{name: "it is killed", fault: faults{replicasSilent: true, endpointsRefuse: true}, detour: 180 * ms, doubted: 2920 * ms},
		{name: "only its replicas are lost", fault: faults{replicasSilent: true}, detour: never, doubted: roundTrip},
		{name: "only its endpoint refuses", fault: faults{endpointsRefuse: true}, detour: never},
		{name: "a firewall has always dropped the probes", before: faults{endpointsSilent: true}, fault: dark, detour: never},
		{name: "a firewall has always rejected them", before: faults{endpointsRefuse: true},
			fault: faults{replicasSilent: true, endpointsRefuse: true}, detour: never},
		{name: "another replica hears it", fault: faults{replicasSilent: true, endpointsSilent: true, siblingHears: true}, detour: never, doubted: 70 * ms},
		{name: "this replica is cut off", fault: faults{replicasSilent: true, endpointsSilent: true, southSilent: true},
			detour: never, doubted: 2920 * ms},
	} {
		for _, subscribers := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				n := watchEast(t, tt.before, subscribers)
				n.set(tt.fault)
				detour, doubted := never, time.Duration(0)
				for passed := time.Duration(0); passed < 3*time.Second; passed += 5 * ms {
					synctest.Wait()
					if detour == never && n.destination(web) == "south" {
						detour = passed
					}
					if n.Region("east").Doubt(web, true) != nil {
						doubted += 5 * ms
					}
					time.Sleep(5 * ms)
				}
				if (detour-tt.detour).Abs() > 10*ms || (doubted-tt.doubted).Abs() > 10*ms {
					t.Errorf("%s: a detour after %v and %v of doubt, want %v and %v", tt.name, detour, doubted, tt.detour, tt.doubted)
				}
				n.set(faults{})
				time.Sleep(200 * ms)
				if n.destination(web) != "east" || n.Region("east").Doubt(web, true) != nil || n.Catalog.Conditions().Detours != nil {
					t.Errorf("%s: the traffic has not returned with the first replies", tt.name)
				}
			})
		}
	}
}

// On a starved machine, a process can run for seconds while one of its goroutines does not.
func TestWatchDoesNotBlameARegionForItsOwnDelay(t *testing.T) {
	for _, probeInFlight := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n := watchEast(t, faults{}, false)
			n.set(faults{replicasSilent: true})
			if probeInFlight {
				n.StreamBroke("east")
				synctest.Wait()
			}
			n.stall.Store(int64(4 * time.Second))
			time.Sleep(5 * time.Second)
			if n.stages.DeleteLabelValues("east", "detour") {
				t.Errorf("with a probe in flight (%t): a detour, although the endpoints answered every probe", probeInFlight)
			}
		})
	}
}

// call looks services up every 10 ms, in the given order, and returns the regions that the last one was sent to in turn.
func (n *network) call(d time.Duration, services ...catalog.ServiceName) (regions []string) {
	for range d / (10 * time.Millisecond) {
		synctest.Wait()
		for _, service := range services {
			if n.destination(service) == "east" {
				n.Region("east").Use(service)
			}
		}
		regions = append(regions, n.destination(services[len(services)-1]))
		time.Sleep(10 * time.Millisecond)
	}
	return slices.Compact(regions)
}

// Between the detour and the verdict, the traffic must not return.
func TestDetourLastsUntilTheVerdict(t *testing.T) {
	for _, tt := range []struct {
		after   time.Duration
		verdict catalog.Reach
	}{{3 * time.Second, catalog.Out}, {12 * time.Second, catalog.ControlPlaneLost}, {2 * idleAfter, catalog.Out}} {
		synctest.Test(t, func(t *testing.T) {
			n := watchEast(t, faults{}, false)
			n.set(faults{replicasSilent: true, endpointsSilent: true})
			if got := n.call(tt.after, web); !slices.Equal(got, []string{"east", "south"}) {
				t.Errorf("in the %v before the verdict, the clients were sent to %v", tt.after, got)
			}
			n.Catalog.SetReachability(catalog.Reachability{Regions: map[string]catalog.Reach{"east": tt.verdict}}, time.Now())
			time.Sleep(200 * time.Millisecond)
			if detours := n.Catalog.Conditions().Detours; detours != nil || n.Region("east").Doubt(web, true) != nil {
				t.Errorf("the verdict %v has left a doubt, or the detours %v", tt.verdict, detours)
			}
		})
	}
}

func TestOneServiceDoesNotDetourTheOthers(t *testing.T) {
	type services = []catalog.ServiceName
	for _, tt := range []struct {
		name string
		// The busy services are looked up all the time, and the rare ones once.
		busy, rare services
		dbAnswers  bool
		want       []string
	}{
		{name: "db is not in use", busy: services{web}, dbAnswers: true, want: []string{"east"}},
		{name: "db is in use", busy: services{web, db}, dbAnswers: true, want: []string{"east"}},
		{name: "db is rare, and two services fail", busy: services{web, api}, rare: services{db}, dbAnswers: true, want: []string{"east"}},
		{name: "db is rare, and fails too", busy: services{web}, rare: services{db}, want: []string{"south"}},
		{name: "all services in use fail", busy: services{web, api}, want: []string{"south"}},
	} {
		for _, fault := range []faults{{endpointsRefuse: true}, {endpointsSilent: true}} {
			synctest.Test(t, func(t *testing.T) {
				n := watchEast(t, faults{}, false)
				n.call(10*time.Millisecond, slices.Concat(tt.busy, tt.rare)...)
				n.call(10*time.Second, tt.busy...)
				fault.replicasSilent = true
				fault.dbAnswers = tt.dbAnswers
				n.set(fault)
				n.call(1300*time.Millisecond, tt.busy...)
				if got := n.call(3*time.Second, web, db); !slices.Equal(got, tt.want) {
					t.Errorf("%s, with %+v: db was sent to %v, want %v", tt.name, fault, got, tt.want)
				}
				if fault.endpointsRefuse && n.refusals == 0 {
					t.Errorf("%s: the refusals have not hastened the verdict", tt.name)
				}
			})
		}
	}
}

func TestOnlyAServiceThatMaySoonLeaveIsInDoubt(t *testing.T) {
	for _, tt := range []struct {
		name               string
		service            catalog.ServiceName
		takesDetours       bool
		refuses, wantDoubt bool
	}{
		{name: "a detour may follow", service: web, takesDetours: true, wantDoubt: true},
		{name: "only another service has failed", service: db, takesDetours: true},
		{name: "it needs the verdict", service: web},
		{name: "a refusal brings the verdict near", service: web, refuses: true, wantDoubt: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := watchEast(t, faults{}, false)
			n.set(faults{replicasSilent: true, endpointsSilent: !tt.refuses, endpointsRefuse: tt.refuses})
			time.Sleep(500 * time.Millisecond)
			if got := n.Region("east").Doubt(tt.service, tt.takesDetours) != nil; got != tt.wantDoubt {
				t.Errorf("%s: in doubt: %t, want %t", tt.name, got, tt.wantDoubt)
			}
		})
	}
}

func TestFlappingLinkIsLeftUntilItIsSteady(t *testing.T) {
	dark := faults{replicasSilent: true, endpointsSilent: true}
	for _, tt := range []struct {
		name     string
		down, up time.Duration
		fault    faults
		want     string
	}{
		{"outages with a detour", 1700 * time.Millisecond, 2 * time.Second, dark, "south"},
		{"outages that end before a detour", 800 * time.Millisecond, 2 * time.Second, dark, "south"},
		{"rare outages", 1700 * time.Millisecond, time.Minute, dark, "east"},
		{"a second in every 25", time.Second, 24 * time.Second, dark, "east"},
		{"only the replicas pause", 1700 * time.Millisecond, 2 * time.Second, faults{replicasSilent: true}, "east"},
		{"they restart with the server", time.Second, 2 * time.Second, faults{replicasSilent: true, endpointsRefuse: true}, "east"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := watchEast(t, faults{}, false)
			for i := range 15 {
				n.set(tt.fault)
				during := n.call(tt.down, web)
				n.set(faults{})
				n.call(200*time.Millisecond, web)
				after := n.call(tt.up, web)
				if i < 3 {
					continue
				}
				if !slices.Equal(after, []string{tt.want}) || tt.want == "south" && !slices.Equal(during, after) {
					t.Fatalf("%s: calls went to %v in outage %d and to %v after it, want %s", tt.name, during, i, after, tt.want)
				}
				if got := n.Catalog.Conditions().Detours["east"].Flapping; got != (tt.want == "south") {
					t.Fatalf("%s: reported as flapping: %t", tt.name, got)
				}
				if tt.fault == dark && tt.down > 1200*time.Millisecond && !slices.Contains(during, "south") {
					t.Fatalf("%s: outage %d had no detour", tt.name, i)
				}
			}
			n.call(30*time.Second, web)
			if got := n.destination(web); got != "east" {
				t.Errorf("%s: calls go to %s although the link is steady", tt.name, got)
			}
		})
	}
}

func TestWatchEndsWhenTheRegionIsNoLongerUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := watchEast(t, faults{}, false)
		beats := func() int {
			synctest.Wait()
			n.mu.Lock()
			defer n.mu.Unlock()
			return n.beats
		}
		beatsInASecond := func() int {
			before := beats()
			time.Sleep(time.Second)
			return beats() - before
		}
		inUse := beatsInASecond()
		time.Sleep(idleAfter)
		idle := beatsInASecond()
		n.Region("east").Use(web)
		if got, want := []int{inUse, idle, beatsInASecond()}, []int{20, 0, 20}; !slices.Equal(got, want) {
			t.Errorf("got %v heartbeats a second in use, idle, and in use again, want %v", got, want)
		}
	})
}

func TestOneForewarningPrecedesADetour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := watchEast(t, faults{}, true)
		n.set(faults{replicasSilent: true}) // its endpoints answer, so no detour is near
		time.Sleep(3 * time.Second)
		n.set(faults{})
		time.Sleep(time.Second)
		n.set(faults{replicasSilent: true, endpointsSilent: true})
		for n.destination(web) != "south" {
			time.Sleep(time.Millisecond)
		}
		detour := time.Now()
		time.Sleep(3 * time.Second)
		n.mu.Lock()
		defer n.mu.Unlock()
		if len(n.forewarned) != 1 || (detour.Sub(n.forewarned[0])-n.Lead).Abs() > 5*time.Millisecond {
			t.Errorf("expected one call %s before %s, found %v", n.Lead, detour, n.forewarned)
		}
	})
}
