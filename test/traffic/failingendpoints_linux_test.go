//go:build e2e

package traffic

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

func TestClientsJudgeFailingEndpoints(t *testing.T) {
	runPolicyCases(t, map[string]func(*policyCase){
		"sole":      grpcKeepsTheOnlyEndpoint,
		"dropping":  anEndpointThatDropsPacketsIsEjectedForImpatientCallers,
		"abandoned": abandonedRequestsAreErrorsAndLongResponsesAreNot,
		"mirrored":  aMirrorsErrorsAreNotTheServices,
		"half":      aDeadStableEndpointDoesNotFeedTheCanary,
	})
}

// awaitReported waits until the replica in west has counted at least a number of requests, and returns the errors.
func (c *policyCase) awaitReported(requests float64, labels ...string) (errs float64) {
	c.Helper()
	metrics := c.httpClient(c.replica("west").HTTP, "replica")
	await.Until(c, patience, fmt.Sprint(requests, " reported requests with ", labels), func() error {
		page := metrics.call(request{path: "/metrics"}).body
		if found := sumOfMetric(page, "federator_load_requests_total", labels...); found < requests {
			return fmt.Errorf("found %v", found)
		}
		errs = sumOfMetric(page, "federator_load_errors_total", labels...)
		return nil
	})
	return errs
}

func (c *policyCase) label(name, service string) string {
	return fmt.Sprintf(`%s="%s/%s"`, name, c.namespace, service)
}

// awaitReports returns when the Envoy reports the requests of a client. It omits the first period of a new cluster.
func (c *policyCase) awaitReports(client *client) {
	c.Helper()
	stop := client.load(request{}, 20*time.Millisecond)
	c.awaitReported(1, c.label("destination_service", c.service))
	stop()
}

func grpcKeepsTheOnlyEndpoint(c *policyCase) {
	c.policy("outlierDetection: {failurePercentage: 50, minRequests: 2, interval: 100ms, baseEjectionTime: 1h}")
	c.serve("west", "only")[0].setBehavior(always(behavior{code: codes.NotFound}))
	client := c.proxyless()
	client.await(request{}, "the server's answer", failsWith(0, codes.NotFound))
	for range 100 {
		if answer := client.call(request{}); answer.code != codes.NotFound {
			c.Fatalf("expected the server's NOT_FOUND, found %v", answer.err)
		}
		wait.For(c.Context(), 10*time.Millisecond)
	}
}

// dropConnections makes the kernel ignore attempts to connect to an address, because its queue of connections is full.
func (s *scenario) dropConnections(address string) {
	l, err := net.Listen("tcp", address)
	must.OK(s, err)
	s.Cleanup(func() { _ = l.Close() })
	raw, err := l.(*net.TCPListener).SyscallConn()
	must.OK(s, err)
	controlErr := raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) })
	must.OK(s, errors.Join(controlErr, err))
	first, err := net.Dial("tcp", address)
	must.OK(s, err)
	s.Cleanup(func() { _ = first.Close() })
}

func anEndpointThatDropsPacketsIsEjectedForImpatientCallers(c *policyCase) {
	good, dead := c.server("good"), &echoServer{ip: c.local.Address()}
	c.dropConnections(dead.address())
	c.export("west", c.service, good, dead)
	client := c.http()
	await.Until(c, patience, "Envoy to eject the endpoint", func() error {
		// No request is waiting when a connection of two seconds times out.
		if answer := client.call(request{timeout: 1500 * time.Millisecond}); errors.Is(answer.err, context.DeadlineExceeded) {
			wait.For(c.Context(), time.Second)
		}
		stats, err := c.proxy.Admin("/stats?filter=" + c.host(c.service) + ".*ejections_enforced_total")
		if err == nil && sumOfMetric(stats, "cluster.") == 0 {
			err = fmt.Errorf("found %q", stats)
		}
		return err
	})
}

func abandonedRequestsAreErrorsAndLongResponsesAreNot(c *policyCase) {
	// The server begins its answer to /stream and never ends it. It does not answer /hang at all.
	server := &echoServer{}
	web := &http.Server{ReadHeaderTimeout: patience, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/stream" {
			_ = http.NewResponseController(w).Flush() // the client reports a failure
		}
		if r.URL.Path != defaultPath {
			<-r.Context().Done()
		}
	})}
	go web.Serve(c.listen(server))
	c.Cleanup(func() { _ = web.Close() })
	c.export("west", c.service, server)
	client, service := c.http(), c.label("destination_service", c.service)
	client.await(request{}, "an answer", served)
	c.awaitReports(client)

	// Both last longer than the interval of the reports, and no other request is sent meanwhile.
	client.call(request{path: "/stream", timeout: 3 * time.Second})
	var abandoned, errs float64
	await.Until(c, patience, "an abandoned request to count as an error", func() error {
		client.call(request{path: "/hang", timeout: 3 * time.Second})
		abandoned++
		errs = c.awaitReported(1, service)
		if errs == 0 {
			return errors.New("found no error")
		}
		return nil
	})
	if errs > abandoned {
		c.Errorf("expected at most %v errors, found %v", abandoned, errs)
	}
}

func aMirrorsErrorsAreNotTheServices(c *policyCase) {
	shadow := c.server("shadow")
	shadow.setBehavior(always(unavailableAnswer))
	c.export("west", "shadow", shadow)
	c.serve("west", "live")
	c.apply("west", routeYAML("HTTPRoute", c.service, `
- backendRefs: [{name: `+c.service+`, port: 8080}]
  filters: [{type: RequestMirror, requestMirror: {backendRef: {name: shadow, port: 8080}}}]`))
	c.http().load(request{}, 20*time.Millisecond)
	if errs := c.awaitReported(20, c.label("destination_version", "shadow")); errs < 20 {
		c.Errorf("expected the mirror's errors under its own name, found %v", errs)
	}
	if errs := c.awaitReported(20, c.label("destination_service", c.service)); errs > 0 {
		c.Errorf("expected no error of the service, found %v", errs)
	}
}

func aDeadStableEndpointDoesNotFeedTheCanary(c *policyCase) {
	dead := c.server("dead")
	dead.stop() // the default health check ignores an endpoint that has never listened
	c.export("west", c.service, c.server("stable"), dead)
	c.export("west", "small", c.server("canary"))
	c.apply("west", routeYAML("HTTPRoute", c.service, "- backendRefs: [{name: "+c.service+", port: 8080, weight: 9}, {name: small, port: 8080}]"))
	for _, client := range c.both() {
		client.awaitShares(request{}, shares{"stable": 0.9, "canary": 0.1})
	}
}
