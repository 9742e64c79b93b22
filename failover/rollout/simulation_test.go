package rollout

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/test/support/suite"
)

// binomial draws how many of n trials succeed. It approximates large counts by a normal distribution.
func binomial(random *rand.Rand, n uint64, p float64) (k uint64) {
	if mean := float64(n) * p; n > 100 && (mean >= 20 || p == 0) {
		return uint64(min(float64(n), max(0, math.Round(mean+random.NormFloat64()*math.Sqrt(mean*(1-p))))))
	}
	for range n {
		if random.Float64() < p {
			k++
		}
	}
	return k
}

// version is how the servers of one version behave.
type version struct {
	errorRate float64
	// latency draws that of one request. It is nil if the callers use no Envoy.
	latency func(*rand.Rand) time.Duration
}

// measure adds the latencies of n requests to a row.
func (v version) measure(random *rand.Rand, n uint64, into []signals.Row) {
	for ; v.latency != nil && n > 0; n-- {
		into[0].Latency.Add(v.latency(random), 1)
	}
}

// simulatedRollout runs the default rollout in one region with one caller, and judges it after
// every second. It returns whether it finished, how long it ran, and the new version's errors.
func simulatedRollout(random *rand.Rand, perSecond uint64, stable, next version) (finished bool, seconds int, errors uint64) {
	spec := canary.Spec{}.WithDefaults()
	interval, retention := int(time.Duration(spec.Interval).Seconds()), int(loadreport.Retention.Seconds())
	var baseline canary.Measurement
	var earlierP99 time.Duration
	for _, percent := range spec.Steps {
		timings := Golden{Canary: make([]signals.Row, 1), Stable: make([]signals.Row, 1)}
		totals := [][4]uint64{{}} // requests and errors of both versions, up to each second
		last := func(n int) Reports {
			from, to := totals[len(totals)-1-n], totals[len(totals)-1]
			return Reports{rows(to[0]-from[0], to[1]-from[1]), rows(to[2]-from[2], to[3]-from[3]), time.Duration(n) * time.Second}
		}
		for elapsed := 1; ; elapsed++ {
			n, sum := binomial(random, perSecond, float64(percent)/100), totals[elapsed-1]
			failed := binomial(random, n, next.errorRate)
			totals = append(totals, [4]uint64{sum[0] + n, sum[1] + failed, sum[2] + perSecond - n, sum[3] + binomial(random, perSecond-n, stable.errorRate)})
			seconds, errors = seconds+1, errors+failed
			next.measure(random, n, timings.Canary)
			stable.measure(random, perSecond-n, timings.Stable)
			if totals[elapsed][0] < uint64(spec.Analysis.MinRequests) || next.latency != nil && elapsed < interval {
				continue // no verdict is possible, and judging is the slow part
			}
			o := Observation{Percent: percent, Elapsed: time.Duration(elapsed) * time.Second, Step: last(min(elapsed, retention)), Baseline: baseline, Healthy: 1, Endpoints: 1}
			if next.latency != nil {
				o.Golden, o.EarlierP99 = timings, earlierP99
			}
			if elapsed > interval {
				o.Recent = last(interval)
			}
			j := Judge(spec, o)
			if j.Verdict == canary.Failed {
				return false, seconds, errors
			}
			if j.Verdict == canary.Passed {
				if !j.Evidence.FromBaseline {
					baseline = pool(baseline, j.Evidence.Stable)
				}
				earlierP99 = max(earlierP99, time.Duration(j.Evidence.Canary.P99))
				break
			}
		}
	}
	return true, seconds, errors
}

func TestTheManualHasTheFiguresOfTheSimulation(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	const runs = 200
	manual, err := os.ReadFile("../../test/SIMULATIONS.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, perSecond := range []uint64{1, 10, 1000} {
		for _, rates := range [][2]float64{{0.5, 0.5}, {20, 20}, {0.5, 5}, {0.5, 10}, {20, 30}} {
			random := rand.New(rand.NewPCG(perSecond, uint64(rates[0]*100+rates[1])))
			var wrong int
			var durations []int
			var costs []uint64
			good := rates[0] == rates[1]
			for range runs {
				finished, seconds, errors := simulatedRollout(random, perSecond, version{errorRate: rates[0] / 100}, version{errorRate: rates[1] / 100})
				durations, costs = append(durations, seconds), append(costs, errors)
				if finished != good {
					wrong++
				}
			}
			slices.Sort(durations)
			slices.Sort(costs)
			result := fmt.Sprintf("| %d | %s | %d |", wrong, time.Duration(durations[runs/2])*time.Second, costs[runs/2])
			if good {
				result = fmt.Sprintf("%d | | %s | |", wrong, time.Duration(durations[runs/2])*time.Second)
			}
			if line := fmt.Sprintf("| %d | %g %% | %g %% | %s", perSecond, rates[0], rates[1], result); !strings.Contains(string(manual), line+"\n") {
				t.Errorf("test/SIMULATIONS.md lacks the line\n%s", line)
			}
		}
	}
}

// logNormal has a median of 20 ms. A share of its requests takes half a second longer.
func logNormal(sigma, slowShare float64) version {
	return version{latency: func(random *rand.Rand) time.Duration {
		d := time.Duration(float64(20*time.Millisecond) * math.Exp(sigma*random.NormFloat64()))
		if random.Float64() < slowShare {
			d += 500 * time.Millisecond
		}
		return d
	}}
}

func TestTheManualHasTheFiguresOfTheSimulationOfLatency(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	const runs = 200
	manual, err := os.ReadFile("../../test/SIMULATIONS.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, perSecond := range []uint64{1, 10} {
		for i, c := range []struct{ sigma, stable, next float64 }{{0.3, 0, 0}, {1, 0, 0}, {0.3, 1, 1}, {0.3, 0, 5}, {0.3, 0, 2}} {
			random := rand.New(rand.NewPCG(perSecond, uint64(i)))
			var wrong int
			var durations []int
			good := c.stable == c.next
			for range runs {
				finished, seconds, _ := simulatedRollout(random, perSecond, logNormal(c.sigma, c.stable/100), logNormal(c.sigma, c.next/100))
				durations = append(durations, seconds)
				if finished != good {
					wrong++
				}
			}
			slices.Sort(durations)
			result := fmt.Sprintf("| %d", wrong)
			if good {
				result = fmt.Sprintf("%d |", wrong)
			}
			median := time.Duration(durations[runs/2]) * time.Second
			line := fmt.Sprintf("| %d | %g | %g %% | %g %% | %s | %s |", perSecond, c.sigma, c.stable, c.next, result, median)
			if !strings.Contains(string(manual), line+"\n") {
				t.Errorf("test/SIMULATIONS.md lacks the line\n%s", line)
			}
		}
	}
}
