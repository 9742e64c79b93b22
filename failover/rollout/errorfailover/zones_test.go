package errorfailover

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/test/support/suite"
)

var (
	threeZones = []string{"a", "b", "c"}
	// reportingZones lists the cases of where the clients that report are. DNS clients are in all zones.
	reportingZones = [][]string{threeZones, {"a"}}
)

// loadInZones gives west three zones, and divides its requests among clients in some of them.
func (w *world) loadInZones(perSecond float64, clientZones []string, otherRegions ...string) {
	w.zones = threeZones
	w.setPolicy(`"errorFailover":{"errorPercent":50}`) // any write exports the endpoints again
	for _, zone := range clientZones {
		w.addClient(simClient{caller: "web", region: "west", zone: zone, perSecond: perSecond / float64(len(clientZones))})
	}
	for _, region := range otherRegions {
		w.addClient(simClient{caller: "web", region: region, perSecond: perSecond})
	}
	w.run(15 * time.Second)
}

// dnsShare returns the part of the traffic of DNS clients that goes to some zones of west, as the
// mean over the three zones that those clients are in.
func (w *world) dnsShare(to ...string) (sum float64) {
	for _, from := range threeZones {
		for _, s := range w.sharesFrom(from, false) {
			if s.to.Region == "west" && slices.Contains(to, s.to.Zone) {
				sum += s.part / 3
			}
		}
	}
	return sum
}

// untilDNSShare runs until some zones have a share, and returns how long that took.
func (w *world) untilDNSShare(within time.Duration, want float64, zones ...string) time.Duration {
	w.t.Helper()
	start := time.Now()
	for found := w.dnsShare(zones...); found < want-0.001 || found > want+0.001; found = w.dnsShare(zones...) {
		if time.Since(start) > within {
			w.t.Fatalf("expected the share %v for %v within %s, found %v after %q", want, zones, within, found, w.audit())
		}
		w.step()
	}
	return time.Since(start)
}

func TestARegionOfThreeZonesLosesItsTrafficWithinFiveSeconds(t *testing.T) {
	for _, clientZones := range reportingZones {
		for seed := range uint64(5) {
			simulate(t, seed, defaults, func(w *world) {
				w.loadInZones(1000, clientZones, "east", "south")
				w.run(time.Duration(seed) * tick)
				w.failIn("west")
				w.untilDNSShare(4800*time.Millisecond, 0, threeZones...)
			})
		}
	}
}

func TestARegionOfThreeZonesStaysOutUntilItHeals(t *testing.T) {
	for _, clientZones := range reportingZones {
		for _, otherRegions := range [][]string{{"east"}, nil} {
			simulate(t, 1, defaults, func(w *world) {
				w.loadInZones(100, clientZones, otherRegions...)
				w.failIn("west")
				w.untilDNSShare(15*time.Second, 0, threeZones...)
				for range 45 * time.Second / tick {
					w.step()
					w.untilDNSShare(0, 0, threeZones...)
				}
				w.failIn()
				w.untilDNSShare(5*time.Minute, 1, threeZones...)
				w.run(35 * time.Second) // zones that get no trial close after the window
				w.expectDeleted()
			})
		}
	}
}

func TestOneBadZoneLeavesTheOtherZonesInUse(t *testing.T) {
	for _, clientZones := range reportingZones {
		for _, otherRegions := range [][]string{{"east"}, nil} {
			simulate(t, 1, defaults, func(w *world) {
				w.loadInZones(100, clientZones, otherRegions...)
				w.errorRate = func(k loadreport.Key) float64 { return map[string]float64{"a": 1, "b": 0.1}[k.Locality.Zone] }
				w.untilDNSShare(15*time.Second, 0, "a")
				for range 40 * time.Second / tick {
					w.step()
					w.untilDNSShare(0, 1, "b", "c")
				}
			})
		}
	}
}

func TestAZoneThatHasWorkedNeedsItsOwnConfirmation(t *testing.T) {
	for seed := range uint64(5) {
		simulate(t, seed, defaults, func(w *world) {
			w.loadInZones(100, []string{"a"}, "east", "south")
			w.errorRate = func(k loadreport.Key) float64 { return map[string]float64{"a": 1}[k.Locality.Zone] }
			w.untilDNSShare(5*time.Second, 0, "a")
			w.run(10 * time.Second)
			w.failIn(regions...)
			for range 10 * time.Second / tick {
				w.step()
				w.untilDNSShare(0, 1, threeZones...)
			}
		})
	}
}

// TestSimulatedRatesWithZones prints the times until no DNS answer has any of the three zones of a failing region.
func TestSimulatedRatesWithZones(t *testing.T) {
	suite.Full.Require(t)
	for _, perSecond := range []float64{10, 100, 1000} {
		line := fmt.Sprintf("%v requests a second:", perSecond)
		for _, clientZones := range reportingZones {
			var times []time.Duration
			for seed := range uint64(20) {
				simulate(t, seed, defaults, func(w *world) {
					w.loadInZones(perSecond, clientZones, "east", "south")
					w.run(time.Duration(seed) * tick)
					w.failIn("west")
					times = append(times, w.untilDNSShare(time.Hour, 0, threeZones...))
				})
			}
			slices.Sort(times)
			line += fmt.Sprintf(" with reports from %v the region is left after %s (at most %s);", clientZones, times[len(times)/2], times[len(times)-1])
		}
		t.Log(line)
	}
}
