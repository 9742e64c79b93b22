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

var web = catalog.ServiceName{Namespace: "shop", Name: "web"}

// faults are those of the paths from the watching replica in west. Its service runs in east and in south.
type faults struct {
	replicasSilent, endpointsSilent, endpointsRefuse bool
	// siblingHears is true if another replica of west still hears east.
	siblingHears, southSilent bool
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
func (n *network) destination() string {
	res := locality.Resolve(locality.Input{Service: n.Catalog.Service(web), Conditions: n.Catalog.Conditions()})
	return res.Priorities[0].Localities[0].Region
}

// watchEast runs a watcher until the test ends, and returns when it has watched east for a while.
func watchEast(t *testing.T, before faults, subscribers bool) *network {
	n := &network{Watcher: New(nil), now: before}
	n.Catalog = catalog.New("west", "west")
	for _, region := range []string{"east", "south"} {
		set := &catalog.EndpointSet{
			SetKey: catalog.SetKey{Cluster: region, Service: web}, Ports: []catalog.Port{{Number: 80, Protocol: catalog.TCP}},
			Endpoints: []catalog.Endpoint{{ID: "e", Address: netip.MustParseAddr("127.0.0.1"), Health: catalog.Healthy}},
		}
		records := []catalog.Record{{Cluster: &catalog.Cluster{Name: region}}, {Set: set}}
		must.OK(t, n.Catalog.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()))
	}
	n.Heartbeats, n.Probe, n.Log = n, n.probe, slog.New(slog.DiscardHandler)
	n.HasSubscribers = func() bool { return subscribers }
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
		{name: "a firewall has always dropped the probes", before: faults{endpointsSilent: true}, fault: dark, detour: never, doubted: 2920 * ms},
		{name: "a firewall has always rejected them", before: faults{endpointsRefuse: true},
			fault: faults{replicasSilent: true, endpointsRefuse: true}, detour: never, doubted: 2920 * ms},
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
					if detour == never && n.destination() == "south" {
						detour = passed
					}
					if n.Region("east").Doubt() != nil {
						doubted += 5 * ms
					}
					time.Sleep(5 * ms)
				}
				if (detour-tt.detour).Abs() > 10*ms || (doubted-tt.doubted).Abs() > 10*ms {
					t.Errorf("%s: a detour after %v and %v of doubt, want %v and %v", tt.name, detour, doubted, tt.detour, tt.doubted)
				}
				n.set(faults{})
				time.Sleep(200 * ms)
				if n.destination() != "east" || n.Region("east").Doubt() != nil || n.Catalog.Conditions().Detours != nil {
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

// Between the detour and the verdict, the traffic must not return.
func TestDetourGivesWayToTheVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := watchEast(t, faults{}, false)
		n.set(faults{replicasSilent: true, endpointsSilent: true})
		time.Sleep(1300 * time.Millisecond)
		time.AfterFunc(2*time.Second, func() {
			n.Catalog.SetReachability(catalog.Reachability{Regions: map[string]catalog.Reach{"east": catalog.Out}}, time.Now())
		})
		var seen []string
		for range 250 {
			seen = append(seen, n.destination())
			time.Sleep(10 * time.Millisecond)
		}
		if slices.Contains(seen, "east") || n.Catalog.Conditions().Detours != nil || n.Region("east").Doubt() != nil {
			t.Errorf("the clients were sent to %v, and the detours are %v", slices.Compact(seen), n.Catalog.Conditions().Detours)
		}
	})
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
