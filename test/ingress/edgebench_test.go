//go:build e2e

package ingress

import (
	"math"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/test/performance/result"
)

const rateLimitTable = "ingress"

// The requests alternate between a rule with a limit and one without, so that both see the same load of the machine.
func TestPerformanceLatencyOfARegionalLimit(t *testing.T) {
	result.Require(t)
	r := newEdgeRegion(t)
	r.limit(t, math.MaxInt32, "Second")
	const warmUp, limited, plain = 200, apiURL + "/admin", apiURL + "/health"
	samples := map[string][]float64{}
	for i := range warmUp + result.Size(10_000, 300) {
		for _, url := range []string{limited, plain} {
			start := time.Now()
			equal(t, "the status", r.gateways[0].must(t, url).StatusCode, http.StatusOK)
			if i >= warmUp {
				samples[url] = append(samples[url], time.Since(start).Seconds())
			}
		}
	}
	percentile := func(url string, p int) float64 {
		return slices.Sorted(slices.Values(samples[url]))[len(samples[url])*p/100]
	}
	record := func(what string, p int) {
		result.Record(t, result.Row{
			Table: rateLimitTable, What: what, Unit: result.Seconds,
			Value: percentile(limited, p), Baseline: percentile(plain, p), BaselineName: "without a limit",
		})
	}
	record("A request with a regional limit, median", 50)
	record("A request with a regional limit, 99th percentile", 99)
}

func TestPerformanceAccuracyOfARegionalLimit(t *testing.T) {
	result.Require(t)
	const limit = 200
	r := newEdgeRegion(t)
	r.limit(t, limit, "Second")
	seconds := result.Size(20, 3)
	var admitted atomic.Int64
	var requests sync.WaitGroup
	start := time.Now()
	for i := range 2 * limit * seconds {
		time.Sleep(time.Until(start.Add(time.Duration(i) * time.Second / (2 * limit))))
		requests.Go(func() {
			if r.gateways[i%2].outcome(apiURL+"/admin", "X-Run: 1") == "a" {
				admitted.Add(1)
			}
		})
	}
	requests.Wait()
	t.Logf("%d requests were admitted in %s; a machine that needs more than %d s is too busy", admitted.Load(), time.Since(start), seconds)
	result.Record(t, result.Row{
		Table: rateLimitTable, What: "Deviation from a limit of 200 a second, when two gateways are offered 400", Unit: result.Percent,
		Value: 100 * math.Abs(float64(admitted.Load())/float64(limit*seconds)-1), Max: 5,
	})
}
