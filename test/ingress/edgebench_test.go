//go:build e2e

package ingress

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/spiffe/go-spiffe/v2/bundle/x509bundle"
	"github.com/spiffe/go-spiffe/v2/spiffetls/tlsconfig"
	"github.com/spiffe/go-spiffe/v2/svid/x509svid"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/performance"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

const rateLimitTable = "ingress"

// The requests alternate between a rule with a limit and one without, so that both see the same load of the machine.
//
// A region has three agents and two Envoys on one machine. One client sends 10,000 requests to a rule
// with a limit, in turns with requests to a rule without one. Envoy asks any replica, so two of three requests need a second
// call, to the replica that keeps the count. Between machines, each call adds a round trip. The deviation is measured over 20
// seconds.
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

// tally counts the answers in each second of a load.
type tally struct {
	start, end time.Time
	offered    []atomic.Int64
	admitted   atomic.Int64
}

// newTally starts a load that ends just before another window of a limit, whose first requests would all be admitted.
func newTally(seconds int) *tally {
	start := time.Now()
	end := start.Add(time.Duration(seconds)*time.Second - 50*time.Millisecond)
	return &tally{start: start, end: end, offered: make([]atomic.Int64, seconds)}
}

func (c *tally) running() bool { return time.Now().Before(c.end) }

func (c *tally) count(admitted bool) {
	c.offered[min(int(time.Since(c.start).Seconds()), len(c.offered)-1)].Add(1)
	if admitted {
		c.admitted.Add(1)
	}
}

// within returns how many requests a limit for each second should have admitted.
func (c *tally) within(limit int) (requests float64) {
	for i := range c.offered {
		requests += float64(min(c.offered[i].Load(), int64(limit)))
	}
	return requests
}

// saturate sends [benchRequest] to both gateways as fast as they answer.
func (r *edgeRegion) saturate(t *testing.T, seconds int) *tally {
	var clients errgroup.Group
	answers := newTally(seconds)
	for i := range 4 * benchConnections {
		clients.Go(func() error {
			conn, err := net.Dial("tcp", r.addresses[i%2])
			if err != nil {
				return err
			}
			defer conn.Close()
			_ = conn.SetDeadline(answers.end.Add(patience))
			for reader := bufio.NewReader(conn); answers.running(); {
				_, _ = io.WriteString(conn, benchRequest) // the read fails too
				response, err := http.ReadResponse(reader, nil)
				if err != nil {
					return err
				}
				_ = response.Body.Close()
				if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusTooManyRequests {
					return fmt.Errorf("a gateway answered %s", response.Status)
				}
				answers.count(response.StatusCode == http.StatusOK)
			}
			return nil
		})
	}
	must.OK(t, clients.Wait())
	return answers
}

// askDirectly is like saturate, but makes the gateways' calls itself. Without proxies and a backend, it offers far more.
func (r *edgeRegion) askDirectly(t *testing.T, seconds int) *tally {
	dir := t.TempDir()
	r.run(t, "svid", "issue", "shop/public-gateway", "--out", dir)
	own, err := x509svid.Load(filepath.Join(dir, svid.CertificateFile), filepath.Join(dir, svid.KeyFile))
	must.OK(t, err)
	bundle, err := x509bundle.Load(own.ID.TrustDomain(), filepath.Join(dir, svid.BundleFile))
	must.OK(t, err)
	secure := credentials.NewTLS(tlsconfig.MTLSClientConfig(own, bundle, tlsconfig.AuthorizeAny()))
	var replicas []rlsv3.RateLimitServiceClient
	for _, replica := range r.Replicas("west") {
		host, _, _ := net.SplitHostPort(replica.Peer)
		// Like Envoy, it sends no pings to size its windows.
		windows := grpc.WithStaticStreamWindowSize(1 << 20)
		conn, err := grpc.NewClient(net.JoinHostPort(host, "7444"), grpc.WithTransportCredentials(secure), windows)
		must.OK(t, err)
		defer conn.Close()
		replicas = append(replicas, rlsv3.NewRateLimitServiceClient(conn))
	}
	request := &rlsv3.RateLimitRequest{Domain: traffic.GatewayDomain, Descriptors: []*commonv3.RateLimitDescriptor{{
		Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: traffic.DescriptorPolicy, Value: "applied/shop/lean"}, {Key: traffic.DescriptorLimit, Value: "0"}},
	}}}
	var calls atomic.Int64
	var clients errgroup.Group
	answers := newTally(seconds)
	for range 4 * benchConnections {
		clients.Go(func() error {
			for answers.running() {
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				response, err := replicas[calls.Add(1)%int64(len(replicas))].ShouldRateLimit(ctx, request)
				cancel()
				if err != nil {
					return err
				}
				answers.count(response.GetOverallCode() == rlsv3.RateLimitResponse_OK)
			}
			return nil
		})
	}
	must.OK(t, clients.Wait())
	return answers
}

// limitLeanRoute replaces the limit of the route for [benchRequest].
func (r *edgeRegion) limitLeanRoute(t *testing.T, requests int) {
	header := fmt.Sprint("x-limit-", requests)
	settings := fmt.Sprintf("requestID: {header: %s}, rateLimits: [{requests: %d, unit: Second}]", header, requests)
	r.apply(t, edgePolicy("lean", "name: lean", settings))
	for _, gateway := range r.gateways {
		await.True(t, patience, "the limit", func() bool {
			a := gateway.must(t, "http://app-0.example.com")
			return a.StatusCode == http.StatusOK && a.Header.Get(header) != ""
		})
	}
	time.Sleep(time.Second) // the window that has begun must end
}

func (r *edgeRegion) measureLimit(t *testing.T, how string, load func(t *testing.T, seconds int) *tally) {
	cpu := func() (seconds []float64) {
		for _, replica := range r.Replicas("west") {
			seconds = append(seconds, performance.CPUTime(t, replica.PID()).Seconds())
		}
		return seconds
	}
	record := func(row result.Row) {
		row.Table = rateLimitTable
		row.What += ", " + how
		result.Record(t, row)
	}
	seconds := result.Size(10, 2)
	length := time.Duration(seconds) * time.Second
	r.limitLeanRoute(t, math.MaxInt32)
	load(t, 1)
	var profiles []func()
	for _, replica := range r.Replicas("west") {
		profiles = append(profiles, (&performance.Agent{Replica: replica, Fleet: r.Fleet}).ProfileCPU(replica.Name+" "+how, length))
	}
	before := cpu()
	requests := load(t, seconds).within(math.MaxInt32)
	var busiest, total float64
	for i, after := range cpu() {
		busiest = max(busiest, after-before[i])
		total += after - before[i]
	}
	for _, wait := range profiles {
		wait()
	}
	record(result.Row{What: "Checks of a regional limit in a second", Value: requests / length.Seconds()})
	record(result.Row{What: "CPU of the busiest of three replicas for a check", Unit: result.Seconds, Value: busiest / requests, Max: 1e-4})
	record(result.Row{What: "CPU of all three replicas for a check", Unit: result.Seconds, Value: total / requests})

	allowed := int(requests) / seconds / 2
	r.limitLeanRoute(t, allowed)
	answers := load(t, seconds)
	t.Logf("a limit of %d a second admitted %d of %.0f requests", allowed, answers.admitted.Load(), answers.within(math.MaxInt32))
	deviation := 100 * math.Abs(float64(answers.admitted.Load())/answers.within(allowed)-1)
	record(result.Row{What: "Deviation from a limit of half that rate", Unit: result.Percent, Value: deviation, Max: 5})
}

// TestPerformanceRegionalLimitAtTheHighestRate measures how many checks the replicas can make.
//
// 128 clients send as fast as they get answers, for ten seconds. With direct calls, the clients ask the
// replicas themselves, as Envoy would.
func TestPerformanceRegionalLimitAtTheHighestRate(t *testing.T) {
	result.Require(t)
	r := newEdgeRegion(t)
	_, port, _ := net.SplitHostPort(startLeanServer(t))
	r.apply(t, strings.NewReplacer("PORT", port, "name: api}", "name: lean}", "name: a,", "name: lean,", "name: a}", "name: lean}",
		"api.example.com", "app-0.example.com").Replace(edgeObjects))
	r.measureLimit(t, "through two gateways", r.saturate)
	r.measureLimit(t, "with direct calls", r.askDirectly)
}
