//go:build e2e

package traffic

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
)

// policyCase is a subtest with a service of its own. It shares its namespace and its Envoy with others.
type policyCase struct {
	*scenario
	service string
	proxy   *envoyProxy
}

// runPolicyCases runs cases in parallel behind one Envoy, which must reject nothing and keep its listener.
func runPolicyCases(t *testing.T, cases map[string]func(*policyCase)) {
	s := newScenario(t)
	shared := s.envoy("west", "client")
	t.Cleanup(func() {
		stats, err := shared.Admin("/stats?filter=update_rejected|listener_modified|listener_in_place_updated")
		for line := range strings.Lines(stats) {
			if !strings.HasSuffix(line, ": 0\n") {
				t.Errorf("Envoy counted %s", line)
			}
		}
		if stats == "" {
			t.Errorf("Envoy has no statistics: %v", err)
		}
	})
	for service, run := range cases {
		t.Run(service, func(t *testing.T) {
			t.Parallel()
			own := &scenario{T: t, namespace: s.namespace, federation: s.federation, local: fleet.New(t, s.federation.Binary())}
			proxy := *shared
			proxy.s = own
			run(&policyCase{own, service, &proxy})
		})
	}
}

// trafficPolicyYAML returns a TrafficPolicy. target and settings are the contents of YAML flow mappings.
func trafficPolicyYAML(name, target, settings string) string {
	return fmt.Sprintf("\n---\n{apiVersion: federator.dev/v1alpha1, kind: TrafficPolicy, metadata: {name: %s, namespace: $NS}, spec: {targetRefs: [{%s}], %s}}\n", name, target, settings)
}

// policy attaches settings to the service. If it is exported afterwards, no client sees it without them.
func (c *policyCase) policy(settings string) fleet.Result {
	c.Helper()
	return c.apply("west", trafficPolicyYAML(c.service, "kind: Service, name: "+c.service, settings))
}

// serve exports new servers in a region.
func (c *policyCase) serve(region string, names ...string) (servers []*echoServer) {
	c.Helper()
	for _, name := range names {
		servers = append(servers, c.server(name))
	}
	c.export(region, c.service, servers...)
	return servers
}

func (c *policyCase) http() *client { return c.proxy.http(c.service) }

func (c *policyCase) proxyless() *client { return c.grpcClient("west", "client", c.service) }

func (c *policyCase) both() []*client { return []*client{c.http(), c.proxyless()} }

func served(r response) bool { return r.err == nil }

// failsWith accepts a status from an HTTP client, and a code from a gRPC client.
func failsWith(status int, code codes.Code) func(response) bool {
	return func(r response) bool { return r.status == status || r.status == 0 && r.code == code }
}

func always(b behavior) func(echo) behavior { return func(echo) behavior { return b } }

var (
	unavailableAnswer = behavior{status: http.StatusServiceUnavailable, code: codes.Unavailable}
	// stalledAnswer succeeds within the deadline of a client, so only a policy's timeout fails it.
	stalledAnswer = behavior{delay: 20 * time.Second}
	requestIDs    atomic.Int64
)

// identified returns the request with a new value of the header x-id.
func identified(r request) request {
	r.header = map[string]string{"x-id": fmt.Sprint(requestIDs.Add(1))}
	return r
}

func triesOf(id string, server *echoServer) int {
	return len(slices.DeleteFunc(server.requests(), func(e echo) bool { return e.Header.Get("x-id") != id }))
}

// awaitTries waits until one request arrives at a server a number of times.
func (c *client) awaitTries(r request, server *echoServer, want int) {
	c.s.Helper()
	await.Until(c.s, patience, fmt.Sprintf("%s: %d tries of %+v", c.kind, want, r), func() error {
		r = identified(r)
		if answer, tries := c.call(r), triesOf(r.header["x-id"], server); tries != want {
			return fmt.Errorf("found %d tries and the error %v", tries, answer.err)
		}
		return nil
	})
}

// holdRequests makes servers keep the requests for /test.Echo/Hold until release is called.
func (c *policyCase) holdRequests(servers ...*echoServer) (held *atomic.Int32, release func()) {
	held, released := new(atomic.Int32), make(chan struct{})
	for _, server := range servers {
		server.setBehavior(func(e echo) behavior {
			if e.Path == holdPath {
				held.Add(1)
				<-released
			}
			return behavior{}
		})
	}
	release = sync.OnceFunc(func() { close(released) })
	c.Cleanup(release)
	return held, release
}

const holdPath = "/test.Echo/Hold"

func (c *policyCase) awaitCount(what string, count *atomic.Int32, want int32) {
	c.Helper()
	await.Until(c, patience, fmt.Sprint(want, " ", what), func() error {
		if found := count.Load(); found < want {
			return fmt.Errorf("found %d", found)
		}
		return nil
	})
}
