package errorfailover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/test/support/suite"
)

const (
	open, halfOpen, probing = catalog.BreakerOpen, catalog.BreakerHalfOpen, catalog.BreakerProbing
	defaults                = "{}"
)

func TestAFailingRegionLosesItsTrafficWithinFiveSeconds(t *testing.T) {
	for seed := range uint64(20) {
		simulate(t, seed, defaults, func(w *world) {
			w.loadEverywhere(50)
			w.run(time.Duration(seed) * tick)
			w.failIn("west")
			w.until(4500*time.Millisecond, "west", open)
			w.expectShare(false, "east", 1)
			w.expectAudit("the breaker of west is open, because its error rate stands out; 100.0% errors (")
		})
	}
}

func TestABreakerWorksOnALeaderWithAWrongClock(t *testing.T) {
	for _, ahead := range []time.Duration{-time.Hour, time.Hour} {
		simulate(t, 1, `{"pause":"10m","maxPause":"10m"}`, func(w *world) {
			w.catalog.SetWallClock(time.Now().Add(-ahead), time.Now())
			w.loadEverywhere(50)
			w.failIn("west")
			w.until(5*time.Second, "west", open)
			w.run(3 * time.Minute) // the decision must be renewed meanwhile
			w.expectShare(false, "east", 1)
			if audit := w.audit(); len(audit) != 1 {
				t.Errorf("with a clock %s ahead, expected one opening, found %q", ahead, audit)
			}
		})
	}
}

func TestAQuietServiceIsComparedWithTheSummariesToo(t *testing.T) {
	simulate(t, 1, defaults, func(w *world) {
		w.loadEverywhere(1)
		w.run(15 * time.Second)
		w.failIn("west")
		w.until(30*time.Second, "west", open)
	})
}

func TestTrialsAdmitOnlyReportingClientsAndFailuresLengthenThePause(t *testing.T) {
	simulate(t, 1, `{"pause":"10s","maxPause":"30s"}`, func(w *world) {
		w.loadEverywhere(100)
		w.failIn("west")
		for _, pause := range []time.Duration{10 * time.Second, 20 * time.Second, 30 * time.Second, 30 * time.Second} {
			w.until(10*time.Second, "west", open)
			w.changeLeader()
			if took := w.until(time.Minute, "west", halfOpen); took < pause-tick || took > pause+time.Second {
				w.t.Fatalf("expected a pause of %s, found %s", pause, took)
			}
			w.expectShare(true, "west", 0.1)
			w.expectShare(false, "west", 0)
		}
		w.failIn()
		w.until(10*time.Second, "west", Closed)
		w.expectShare(false, "west", 1)
		w.expectAudit("the breaker of west is closed, because its requests succeed again")
		w.expectNoChange(20 * time.Second)

		w.failIn("west")
		w.until(5*time.Second, "west", open)
		if b := w.breaker("west"); b.RetryAt.Sub(b.Since) != 30*time.Second {
			w.t.Errorf("expected a relapse to keep the long pause, found %+v", b)
		}
	})
}

func TestErrorsThatBeginEverywhereAtOnceMoveNothing(t *testing.T) {
	for seed := range uint64(20) {
		simulate(t, seed, defaults, func(w *world) {
			w.loadEverywhere(50)
			w.run(time.Duration(seed) * tick)
			w.errorRate = func(loadreport.Key) float64 { return []float64{1, 0.7}[seed%2] }
			w.expectNoChange(15 * time.Second)
		})
	}
}

func TestTrafficMovesOnPastASecondFailingRegion(t *testing.T) {
	simulate(t, 1, defaults, func(w *world) {
		w.loadEverywhere(50)
		w.failIn("west", "east")
		w.until(10*time.Second, "east", open)
		w.expectShare(false, "south", 1)
		w.expectNoChange(20 * time.Second)

		w.failIn()
		w.until(2*time.Minute, "west", Closed)
		w.until(2*time.Minute, "east", Closed) // although its trial gets no requests any more
	})
}

func TestWithoutSummariesATrialShareGoesFirst(t *testing.T) {
	simulate(t, 1, defaults, func(w *world) {
		w.addClient(simClient{caller: "web", region: "west", perSecond: 50})
		w.run(5 * time.Second)
		w.failIn("west")
		w.until(3*time.Second, "west", probing)
		w.expectShare(false, "east", 0.1)
		w.until(15*time.Second, "west", open)
	})
	simulate(t, 1, defaults, func(w *world) {
		w.addClient(simClient{caller: "web", region: "west", perSecond: 50})
		w.failIn(regions...)
		w.until(3*time.Second, "west", probing)
		w.until(15*time.Second, "west", Closed)
		w.expectAudit("closed, because the requests fail in other localities too")
		w.expectNoChange(25 * time.Second)
	})
}

func TestErrorsThatFollowTheCallerOpenTheBreakerOnlyOnce(t *testing.T) {
	simulate(t, 1, defaults, func(w *world) {
		w.loadEverywhere(50)
		w.errorRate = func(k loadreport.Key) float64 { return map[string]float64{"west": 1}[k.ClientRegion] }
		w.until(5*time.Second, "west", open)
		w.until(20*time.Second, "west", Closed)
		for range 3 * time.Minute / tick {
			if w.step(); w.shares(false)["west"] < 0.89 {
				w.t.Fatalf("expected only trials from now on, found %v after %q", w.shares(false), w.audit())
			}
		}
	})
}

func TestOneBusyCallerDoesNotOutweighAQuietOne(t *testing.T) {
	simulate(t, 1, defaults, func(w *world) {
		w.addClient(simClient{caller: "loud", region: "west", perSecond: 1000})
		w.loadEverywhere(3)
		w.errorRate = func(k loadreport.Key) float64 { return map[string]float64{"loud": 1}[k.Caller] }
		w.expectNoChange(30 * time.Second)
	})
	simulate(t, 1, defaults, func(w *world) {
		w.addClient(simClient{caller: "loud", region: "west", perSecond: 1000})
		w.addClient(simClient{caller: "other", region: "west", perSecond: 10})
		w.loadEverywhere(10)
		w.errorRate = func(k loadreport.Key) float64 {
			return map[bool]float64{true: 1}[k.Caller != "loud" && k.Locality.Region == "west"]
		}
		w.until(10*time.Second, "west", open)
	})
}

func TestOneCallerCannotOpenTheBreakerWithTheRoutineErrorsOfAnother(t *testing.T) {
	for _, section := range []string{defaults, `{"errorPercent":30}`} {
		simulate(t, 1, section, func(w *world) {
			w.addClient(simClient{caller: "broken", region: "west", perSecond: 100})
			w.loadEverywhere(200)
			w.errorRate = func(k loadreport.Key) float64 { return max(0.02, map[string]float64{"broken": 1}[k.Caller]) }
			w.expectNoChange(20 * time.Second)
		})
	}
}

func TestErrorsReportedInAnotherRegionMoveNothingHere(t *testing.T) {
	simulate(t, 1, defaults, func(w *world) {
		w.loadEverywhere(50)
		for range 100 {
			k := loadreport.Key{Caller: "far", Kind: loadreport.GRPC, ClientRegion: "east", Service: shop, Version: shop, Locality: catalog.Locality{Region: "west"}, Cluster: "west-1"}
			for _, region := range regions {
				for _, k.Caller = range []string{"a", "b", "c"} {
					w.stores[region].Add(time.Now(), loadreport.Row{Key: k, Counts: loadreport.Counts{Requests: 1000, Errors: 1000}})
				}
			}
			w.expectNoChange(tick)
		}
	})
}

func TestABadCanaryIsNotABadLocality(t *testing.T) {
	simulate(t, 1, defaults, func(w *world) {
		w.routeToCanary("450")
		w.loadEverywhere(50)
		w.clients[0].canaryShare = 0.9
		w.errorRate = func(k loadreport.Key) float64 { return map[catalog.ServiceName]float64{canary: 1}[k.Version] }
		w.expectNoChange(time.Minute)
	})
}

func TestGRPCErrorsAreNotComparedWithThoseOfEnvoy(t *testing.T) {
	simulate(t, 1, defaults, func(w *world) {
		w.addClient(simClient{caller: "web", region: "west", perSecond: 100})
		w.addClient(simClient{caller: "web", region: "east", perSecond: 100, kind: loadreport.Envoy})
		// Most calls end with NOT_FOUND, which only gRPC counts.
		w.errorRate = func(k loadreport.Key) float64 { return map[loadreport.ClientKind]float64{loadreport.GRPC: 0.8}[k.Kind] }
		for range time.Minute / tick {
			if w.step(); w.breaker("west").State == open {
				w.t.Fatalf("expected at most a trial, found %q", w.audit())
			}
		}
	})
}

func TestADecisionIsRenewedRarelyAndExpiresWithoutReports(t *testing.T) {
	simulate(t, 1, `{"pause":"1h"}`, func(w *world) {
		w.loadEverywhere(20)
		w.failIn("west")
		w.until(10*time.Second, "west", open)
		before := w.commands
		w.run(5*time.Minute + 10*time.Second)
		if w.expectShare(false, "east", 1); w.commands-before != 5 {
			w.t.Errorf("expected one write a minute, found %d in five", w.commands-before)
		}
		w.clients = w.clients[1:]
		w.until(150*time.Second, "west", Closed)
		w.run(time.Second)
		w.expectAudit("the decision has expired")
		w.expectDeleted()
	})
}

func TestRemovingThePolicyEndsTheDecision(t *testing.T) {
	simulate(t, 1, `{"window":"5s"}`, func(w *world) {
		w.loadEverywhere(20)
		w.failIn("west")
		w.until(10*time.Second, "west", open)
		w.setPolicy(`"timeouts":{"request":"1s"}`)
		w.expectShare(false, "west", 1)
		w.run(40 * time.Second)
		w.expectDeleted()
	})
}

func (w *world) expectDeleted() {
	w.t.Helper()
	w.Read(func(s *state.State) {
		if o := s.Object(catalog.BreakerKey("west", shop)); !o.Deleted {
			w.t.Errorf("expected the decision to be deleted, found %s", o.Spec)
		}
	})
}

// TestSimulatedRates prints the table in test/SIMULATIONS.md.
func TestSimulatedRates(t *testing.T) {
	suite.Full.Require(t)
	for _, perSecond := range []float64{1, 10, 1000} {
		line := fmt.Sprintf("%v requests a second:", perSecond)
		for _, rate := range []float64{1, 0.7} {
			var times []time.Duration
			for seed := range uint64(20) {
				simulate(t, seed, defaults, func(w *world) {
					w.loadEverywhere(perSecond)
					w.run(30*time.Second + time.Duration(seed)*tick)
					w.errorRate = func(k loadreport.Key) float64 { return map[string]float64{"west": rate}[k.Locality.Region] }
					times = append(times, w.until(time.Hour, "west", open))
				})
			}
			slices.Sort(times)
			line += fmt.Sprintf(" %v%% errors open it after %s (at most %s);", 100*rate, times[len(times)/2], times[len(times)-1])
		}
		for _, rate := range []float64{0.2, 0.5} {
			simulate(t, 1, defaults, func(w *world) {
				w.errorRate = func(loadreport.Key) float64 { return rate }
				w.loadEverywhere(perSecond)
				opened := map[time.Time]bool{}
				for range time.Hour / tick {
					if w.step(); w.breaker("west").State == open {
						opened[w.breaker("west").Since] = true
					}
				}
				line += fmt.Sprintf(" %v%% everywhere open it %d times in an hour;", 100*rate, len(opened))
			})
		}
		t.Log(line)
	}
}

func TestEveryChangeHasOneAuditEntryWhicheverWriteFails(t *testing.T) {
	for _, failing := range []state.Command{&state.Audit{}, &state.PutObject{}} {
		simulate(t, 1, defaults, func(w *world) {
			refuse := func(refuses func(state.Command) bool) {
				w.mu.Lock()
				defer w.mu.Unlock()
				w.refuses = refuses
			}
			w.loadEverywhere(50)
			refuse(func(cmd state.Command) bool { return fmt.Sprintf("%T", cmd) == fmt.Sprintf("%T", failing) })
			w.failIn("west")
			w.run(8 * time.Second)
			refuse(nil)
			w.until(time.Minute, "west", open)
			opened := slices.DeleteFunc(w.audit(), func(entry string) bool { return !strings.Contains(entry, "west is open") })
			if len(opened) != 1 {
				w.t.Errorf("after a failed %T, the audit trail is %q", failing, w.audit())
			}
		})
	}
}
