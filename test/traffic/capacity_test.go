//go:build e2e

package traffic

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"

	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
)

// resolutionPolicyYAML returns the policy of a service. fields are more fields of its spec, in flow style.
func resolutionPolicyYAML(service, fields string) string {
	return fmt.Sprintf(`
---
apiVersion: federator.dev/v1alpha1
kind: ResolutionPolicy
metadata: {name: %s, namespace: $NS}
spec: {service: %[1]s, ramp: 0s, %s}
`, service, fields)
}

// TestCapacityFollowsMeasuredDemand has clients whose demand exceeds all capacity at any speed of the machine.
func TestCapacityFollowsMeasuredDemand(t *testing.T) {
	s := newScenario(t)
	s.export("west", "shop", s.server("west"))
	s.export("east", "shop", s.server("east"), s.server("east"), s.server("east"))
	s.apply("west", resolutionPolicyYAML("shop", "capacity: {requestsPerEndpoint: 1}"))
	s.awaitOutput("west", "no demand is known", "resolve", "$NS/shop")
	clients := s.clients("west", "web", "shop")
	for _, c := range clients {
		c.load(request{}, 50*time.Millisecond)
	}
	s.awaitOutput("south", `(?s)of 3 requests/s.*demand exceeds all capacity`, "resolve", "$NS/shop", "--from", "west")
	for _, c := range clients {
		c.awaitShares(request{}, map[string]float64{"west": 0.25, "east": 0.75})
	}
	s.apply("west", resolutionPolicyYAML("shop", "capacity: {requestsPerEndpoint: 1000000}"))
	for _, c := range clients {
		c.reaches(request{}, "west")
	}
}

func TestCapacityFollowsTheDemandOfAGateway(t *testing.T) {
	s := newScenario(t)
	s.export("west", "shop", s.server("west"))
	s.export("east", "shop", s.server("east"), s.server("east"), s.server("east"))
	s.apply("west", resolutionPolicyYAML("shop", "capacity: {requestsPerEndpoint: 1}"))
	c := s.ingress()
	c.load(request{}, 50*time.Millisecond)
	c.awaitShares(request{}, map[string]float64{"west": 0.25, "east": 0.75})
}

// The regions of TestPerformanceCapacity are in failover order. The first is the largest.
var (
	fiveRegions = []string{"r1", "r2", "r3", "r4", "r5"}
	regionSizes = []int{7, 6, 6, 5, 4}
)

const (
	// A server refuses requests above serverRate, after a burst of two seconds. The clients send 70 % of that.
	serverRate, clientRate = 10, 7
	// Failures are counted separately for settleTime after the loss, and for the observedTime after that.
	settleTime, observedTime = 5 * time.Second, 20 * time.Second
)

// TestPerformanceCapacity counts the requests that fail after the loss of a region with its replica, its servers and its clients,
// whose users arrive in the next region. Each kind of client calls two services of its own, one with a capacity and one without,
// and all run at the same time.
//
// Servers allow a burst of 20 requests, and the policy declares 8 a second. Health checks run every 500 ms, and the programs do
// not retry. There are 196 DNS clients, which choose servers at random, and are too few to fill them evenly.
func TestPerformanceCapacity(t *testing.T) {
	result.Require(t)
	f := fleet.New(t, fleet.Program(t))
	f.Grow(1, fiveRegions...)
	cases := []*struct {
		kind, label   string
		mayRemain     float64 // the share of the failures that the capacity need not prevent
		without, with *failures
	}{
		{kind: "Envoy", label: "Envoy", mayRemain: 0.02},
		{kind: "gRPC", label: "gRPC", mayRemain: 0.02},
		{kind: "DNS", label: "DNS, with a query for each request", mayRemain: 0.2},
		// These clients choose servers at random, and there are too few to even that out.
		{kind: "cachedDNS", label: "DNS, keeping one address for its TTL", mayRemain: 0.6},
	}
	var running, ready sync.WaitGroup
	ready.Add(2 * len(cases))
	kill := sync.OnceFunc(f.Replicas(fiveRegions[0])[0].Kill)
	awaitLoss := func() { // all cases share the replica, so they lose it together
		ready.Done()
		ready.Wait()
		kill()
	}
	for _, c := range cases {
		running.Go(func() { c.without = loseLargestRegion(t, f, c.kind, false, sync.OnceFunc(awaitLoss)) })
		running.Go(func() { c.with = loseLargestRegion(t, f, c.kind, true, sync.OnceFunc(awaitLoss)) })
	}
	running.Wait()
	for _, c := range cases {
		if c.without.share() < 0.05 || c.with.share() > c.without.share()*c.mayRemain {
			t.Errorf("%s: expected the capacity to prevent a real overload, found %v without it and %v with it", c.kind, c.without, c.with)
		}
		result.Record(t, result.Row{
			Table: "capacity", What: "Failed requests: " + c.label, Unit: result.Percent,
			Value: 100 * c.with.share(), Baseline: 100 * c.without.share(), BaselineName: "without a capacity",
		})
	}
}

// failures counts requests.
type failures struct{ sent, failed atomic.Int64 }

func (f *failures) share() float64 { return float64(f.failed.Load()) / float64(max(1, f.sent.Load())) }

func (f *failures) String() string {
	return fmt.Sprintf("%d of %d (%.2f %%)", f.failed.Load(), f.sent.Load(), 100*f.share())
}

// loseLargestRegion returns the failures from settleTime after the loss.
func loseLargestRegion(t *testing.T, f *fleet.Fleet, kind string, withCapacity bool, awaitLoss func()) *failures {
	defer awaitLoss() // also if this case fails before, so that the others go on
	settled := new(failures)
	t.Run(fmt.Sprint(kind, ",capacity=", withCapacity), func(t *testing.T) {
		s := &scenario{T: t, namespace: fmt.Sprint("ns", scenarios.Add(1)), federation: f, local: fleet.New(t, f.Binary())}
		policy := "regionOrder: [" + strings.Join(fiveRegions, ", ") + "]"
		if withCapacity {
			policy += capacityFor(kind)
		}
		s.apply("r1", resolutionPolicyYAML("shop", policy))
		var servers [][]*echoServer
		var clients []*client
		for i, region := range fiveRegions {
			servers = append(servers, s.limitedServers(region, regionSizes[i]))
			s.apply(region, serviceYAML("shop", strings.Replace(healthCheck, "200ms", "500ms", 1), servers[i]...))
		}
		for i, region := range fiveRegions {
			s.awaitOutput(region, `(?s)(100% +100% +r\d.*)(0% +100% +r\d.*){4}`, "resolve", "$NS/shop")
			switch kind {
			case "Envoy":
				clients = append(clients, s.envoy(region, "web").http("shop"))
			case "gRPC":
				clients = append(clients, s.grpcClient(region, "web", "shop"))
			default:
				clients = append(clients, s.dnsClients(region, "shop", clientRate*regionSizes[i], kind == "cachedDNS"))
			}
			clients[i].reaches(request{}, region)
		}

		var phase atomic.Pointer[failures]
		count := func(into *failures, length time.Duration) *failures {
			phase.Store(into)
			time.Sleep(length)
			return into
		}
		phase.Store(new(failures))
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var running sync.WaitGroup
		untilLoss, lose := context.WithCancel(ctx)
		defer lose()
		running.Go(func() { clients[0].sendSteadily(untilLoss, clientRate*regionSizes[0], &phase) })
		for i, c := range clients[1:] {
			running.Go(func() { c.sendSteadily(ctx, clientRate*regionSizes[i+1], &phase) })
		}
		count(new(failures), 12*time.Second) // until the demand is published
		before := count(new(failures), 5*time.Second)
		awaitLoss()
		lose()
		for _, server := range servers[0] {
			server.stop()
		}
		arrivals := clients[1]
		if strings.HasSuffix(kind, "DNS") { // each user is a program with its own answer
			arrivals = s.dnsClients(fiveRegions[1], "shop", clientRate*regionSizes[0], kind == "cachedDNS")
		}
		running.Go(func() { arrivals.sendSteadily(ctx, clientRate*regionSizes[0], &phase) })
		early := count(new(failures), settleTime)
		count(settled, observedTime)
		stop()
		running.Wait()
		for _, region := range fiveRegions[1:] {
			s.run(region, "delete", "staticservice", "$NS/shop") // ends its health checks
		}
		t.Logf("failed before the loss: %v; in its first %s: %v; afterwards: %v", before, settleTime, early, settled)
		if due := clientRate * float64(len(slices.Concat(servers...))) * observedTime.Seconds(); float64(settled.sent.Load()) < 0.95*due {
			t.Errorf("the machine was too slow to send %.0f requests", due)
		}
	})
	return settled
}

// capacityFor declares 80 % of the servers' limit, and the demand of clients that cannot report it.
func capacityFor(kind string) string {
	var unreported []string
	for i, region := range fiveRegions {
		if strings.HasSuffix(kind, "DNS") {
			unreported = append(unreported, fmt.Sprintf("{from: %s, requestsPerSecond: %d}", region, clientRate*regionSizes[i]))
		}
	}
	return fmt.Sprintf(", capacity: {requestsPerEndpoint: %d, unreportedDemand: [%s]}", serverRate*80/100, strings.Join(unreported, ", "))
}

// limitedServers starts servers that refuse requests above serverRate.
func (s *scenario) limitedServers(name string, n int) (servers []*echoServer) {
	for range n {
		server, limit := s.server(name), rate.NewLimiter(serverRate, 2*serverRate)
		server.setBehavior(func(echo) behavior {
			if limit.Allow() {
				return behavior{}
			}
			return behavior{status: http.StatusTooManyRequests, code: codes.ResourceExhausted}
		})
		servers = append(servers, server)
	}
	return servers
}

// sendSteadily sends requests at a fixed rate, without waiting for their answers, and counts each in the phase in which it began.
func (c *client) sendSteadily(ctx context.Context, perSecond int, phase *atomic.Pointer[failures]) {
	var calls sync.WaitGroup
	defer calls.Wait()
	// After a pause of the machine, it catches up on a second at most.
	pace, open := rate.NewLimiter(rate.Limit(perSecond), perSecond), make(chan struct{}, 5*perSecond)
	pace.AllowN(time.Now(), perSecond)
	for pace.Wait(ctx) == nil {
		open <- struct{}{}
		counts := phase.Load()
		calls.Go(func() {
			defer func() { <-open }()
			counts.sent.Add(1)
			if c.call(request{timeout: 5 * time.Second}).err != nil {
				counts.failed.Add(1)
			}
		})
	}
}

// dnsClients returns a client that stands for n programs in turn. Each uses the first address of an answer, if cached
// until its TTL has passed. Their first answers expire at different times, as if the programs had started independently.
func (s *scenario) dnsClients(region, service string, n int, cached bool) *client {
	type program struct {
		sync.Mutex
		address string
		until   time.Time
	}
	programs := make([]program, n)
	var turn atomic.Int64
	var servers sync.Map
	query := new(dns.Msg).SetQuestion(dns.Fqdn(fleet.ServiceName(s.namespace+"/"+service)), dns.TypeA)
	return &client{s: s, kind: "DNS", send: func(ctx context.Context, r request) response {
		i := int(turn.Add(1)) % n
		p := &programs[i]
		p.Lock()
		defer p.Unlock()
		if !cached || time.Now().After(p.until) {
			// A replica draws once a second for each source address.
			resolver := dns.Client{Dialer: &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.IPv4(127, 0, 1, byte(i+1))}}}
			answer, _, err := resolver.ExchangeContext(ctx, query.Copy(), s.replica(region).DNS)
			if err != nil {
				return response{err: err}
			}
			first := slices.IndexFunc(answer.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeA })
			if first < 0 {
				return response{err: errors.New("the answer has no address")}
			}
			ttl := time.Duration(answer.Answer[first].Header().Ttl) * time.Second
			if p.address == "" {
				ttl = ttl * time.Duration(i%5+1) / 5
			}
			p.address = fmt.Sprint(answer.Answer[first].(*dns.A).A, ":", servicePort)
			p.until = time.Now().Add(ttl)
		}
		server, known := servers.Load(p.address)
		if !known {
			server, _ = servers.LoadOrStore(p.address, s.httpClient(p.address, s.host(service)))
		}
		return server.(*client).send(ctx, r)
	}}
}
