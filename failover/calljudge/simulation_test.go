package calljudge

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/test/support/suite"
)

// poisson draws a count with a mean. It approximates large ones by a normal distribution.
func poisson(random *rand.Rand, mean float64) (n uint64) {
	if mean > 30 {
		return uint64(max(0, math.Round(mean+random.NormFloat64()*math.Sqrt(mean))))
	}
	for sum := random.ExpFloat64(); sum < mean; sum += random.ExpFloat64() {
		n++
	}
	return n
}

// simulatedService has routine errors that drift, and bursts of errors or of slow calls.
type simulatedService struct {
	target  Target
	callers []string
	// perSecond is the rate of each caller.
	perSecond, routine float64
	// drift is the logarithm of the factor by which the routine errors differ from their mean.
	drift float64
	// The latest burst lasts from burstFrom to burstTo, in seconds. It makes burstShare of the calls fail, or makes them slow.
	burstFrom, burstTo, burstShare float64
	burstIsSlow                    bool
	// failing and slow are the shares of the moved calls that the destination spoils.
	failing, slow float64
}

const burstEvery = time.Hour

// report appends what the callers report about the step that begins at a second. moved is the share that goes to us-east.
func (s *simulatedService) report(random *rand.Rand, second, moved float64, out []Sample) []Sample {
	length := Step.Seconds()
	s.drift = 0.95*s.drift + 0.03*random.NormFloat64() // about ±10 %, over minutes
	if second > s.burstTo+length {
		s.burstFrom = second + random.ExpFloat64()*burstEvery.Seconds()
		s.burstTo = s.burstFrom + 1 + 4*random.Float64()
		s.burstShare = 0.2 + 0.8*random.Float64()
		s.burstIsSlow = random.IntN(2) == 0
	}
	for i, caller := range s.callers {
		from := second - length*float64(i)/float64(len(s.callers)) // each Envoy reports at its own time
		burst := s.burstShare * max(0, min(from+length, s.burstTo)-max(from, s.burstFrom)) / length
		for _, place := range []Place{west, east} {
			share, distance := 1-moved, time.Duration(0)
			failing, slow := s.routine*math.Exp(s.drift), 0.0
			if place == east {
				share, distance = moved, 150*time.Millisecond
				failing += s.failing
				slow += s.slow
			}
			if s.burstIsSlow {
				slow += burst
			} else {
				failing += burst
			}
			out = s.draw(random, Sample{Target: s.target, Place: place, Caller: caller, Client: loadreport.Envoy},
				s.perSecond*length*share, min(1, failing), min(1, slow), distance, out)
		}
	}
	return out
}

func (s *simulatedService) draw(random *rand.Rand, good Sample, mean, failing, slow float64, distance time.Duration, out []Sample) []Sample {
	if bad := good; mean > 0 {
		bad.Cause = signals.ServerError
		bad.Failed = poisson(random, mean*failing)
		if bad.Calls = bad.Failed; bad.Calls > 0 {
			out = append(out, bad)
		}
	}
	answered := mean * (1 - failing)
	good.Latency.Add(distance+20*time.Millisecond, poisson(random, answered*(1-slow)*0.97))
	good.Latency.Add(distance+80*time.Millisecond, poisson(random, answered*(1-slow)*0.03))
	good.Latency.Add(distance+time.Second, poisson(random, answered*slow))
	if good.Calls = good.Latency.Count(); good.Calls > 0 {
		out = append(out, good)
	}
	return out
}

// drawServices returns services with 1 to 3 callers, each of which sends 0.3 to 300 requests a second.
func drawServices(random *rand.Rand, n int) []*simulatedService {
	services := make([]*simulatedService, n)
	for i := range services {
		services[i] = &simulatedService{
			target:    Target{catalog.ServiceName{Namespace: "shop", Name: fmt.Sprint("service-", i)}, signals.Federated},
			callers:   []string{"front", "cart", "search"}[:1+random.IntN(3)],
			perSecond: 0.3 * math.Pow(1000, random.Float64()),
			routine:   []float64{0, 0, 0.001, 0.01, 0.05, 0.2}[random.IntN(6)],
			burstTo:   math.Inf(-1),
		}
	}
	return services
}

// simulateDrill runs a drill of the default shape. It returns whether it failed, and when it was aborted, or 0.
func simulateDrill(random *rand.Rand, services []*simulatedService) (failed bool, abortedAfter time.Duration) {
	shape := catalog.Shape{Ramp: catalog.Duration(2 * time.Minute), Hold: catalog.Duration(5 * time.Minute), Return: catalog.Duration(time.Minute)}
	var samples []Sample
	for at := -5 * time.Minute; at < 0; at += Step {
		for _, s := range services {
			samples = s.report(random, at.Seconds(), 0, samples)
		}
	}
	j := New(catalog.CallBudget{}, samples, allowEast)
	for at := time.Duration(0); at < shape.Length(); at += Step {
		samples = samples[:0]
		for _, s := range services {
			samples = s.report(random, at.Seconds(), float64(shape.Share(at))/1e6, samples)
		}
		j.Observe(samples)
		if at+Step < shape.Length()-time.Duration(shape.Return) && slices.ContainsFunc(j.Findings(), Finding.MayAbort) {
			return true, at + Step
		}
	}
	j.Finish()
	return len(j.Findings()) > 0, 0
}

// countFalseFailures returns how many drills of a healthy federation fail, with or without an abort.
func countFalseFailures(services, drills int) (failures int) {
	random := rand.New(rand.NewPCG(1, uint64(services)))
	for range drills {
		if failed, _ := simulateDrill(random, drawServices(random, services)); failed {
			failures++
		}
	}
	return failures
}

// fault spoils the moved calls of the first service, which has one caller and 0.5 % of routine errors.
type fault struct{ perSecond, failing, slow float64 }

// countMisses returns how many drills pass despite a fault, and the median time until the others are aborted.
func countMisses(f fault, services, drills int) (missed int, median time.Duration) {
	random := rand.New(rand.NewPCG(2, uint64(services)))
	var aborts []time.Duration
	for range drills {
		all := drawServices(random, services)
		all[0].callers = all[0].callers[:1]
		all[0].routine = 0.005
		all[0].perSecond = f.perSecond
		all[0].failing = f.failing
		all[0].slow = f.slow
		failed, after := simulateDrill(random, all)
		if !failed {
			missed++
		}
		if after > 0 {
			aborts = append(aborts, after)
		}
	}
	if slices.Sort(aborts); len(aborts) > 0 {
		median = aborts[len(aborts)/2]
	}
	return missed, median
}

func TestSimulatedDrillsTellAFaultFromNoise(t *testing.T) {
	if failures := countFalseFailures(5, 20); failures > 0 {
		t.Errorf("%d of 20 healthy drills failed", failures)
	}
	if missed, _ := countMisses(fault{perSecond: 10, failing: 0.1}, 5, 20); missed > 0 {
		t.Errorf("%d of 20 faults were missed", missed)
	}
}

// The logs of this test and the next have the figures in test/SIMULATIONS.md.
//
// Each service has one to three callers, which send 0.3 to 300 requests a second each. Its routine errors are up to 20 %, and
// drift by about a tenth. Once an hour it has a burst of errors or of slow calls, which lasts 1 to 5 s. The destination is 150 ms
// farther away. A longer incident during a drill aborts it, whatever its cause. With several regions, false aborts add up.
func TestSimulatedRatesOfFalseAborts(t *testing.T) {
	suite.Full.Require(t)
	for _, c := range []struct{ services, drills int }{{1, 2000}, {10, 1000}, {100, 400}, {1000, 100}} {
		t.Run(fmt.Sprint(c.services), func(t *testing.T) {
			failures := countFalseFailures(c.services, c.drills)
			t.Logf("| %d | %d | %d |", c.services, c.drills, failures)
			if 100*failures >= c.drills {
				t.Errorf("%d of %d healthy drills failed; expected under 1 %%", failures, c.drills)
			}
		})
	}
}

func TestSimulatedRatesOfMissedFaults(t *testing.T) {
	suite.Full.Require(t)
	const drills = 100
	for _, c := range []struct {
		fault
		maxMissed int
	}{
		{fault{1, 1, 0}, 0}, {fault{10, 1, 0}, 0}, {fault{1000, 1, 0}, 0},
		{fault{1, 0.1, 0}, 25}, {fault{10, 0.1, 0}, 0}, {fault{1000, 0.1, 0}, 0},
		{fault{1, 0.04, 0}, drills}, {fault{10, 0.04, 0}, 10}, {fault{1000, 0.04, 0}, 0},
		// A burst of slow calls before the drill can raise the 99th percentile, and with it the limit.
		{fault{1, 0, 0.2}, 10}, {fault{10, 0, 0.2}, 5}, {fault{1000, 0, 0.2}, 5},
	} {
		missedAlone, alone := countMisses(c.fault, 1, drills)
		missedAmong, among := countMisses(c.fault, 10, drills)
		t.Logf("| %g | %g %% | %g %% | %d | %s | %d | %s |", c.perSecond, 100*c.failing, 100*c.slow, missedAlone, alone, missedAmong, among)
		if missed := max(missedAlone, missedAmong); missed > c.maxMissed {
			t.Errorf("%+v: %d of %d faults were missed; expected at most %d", c.fault, missed, drills, c.maxMissed)
		}
	}
}
