//go:build e2e

package traffic

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/suite"
)

const fallbackYAML = `fixedResponse: {when: Unavailable, status: 200, body: "[]", headers: [{name: Content-Type, value: application/json}]}`

func isFallback(r response) bool {
	return r.status == http.StatusOK && r.body == "[]" && r.header.Get("Content-Type") == "application/json"
}

// awaitCause repeats a request until top counts it with a cause.
func (c *client) awaitCause(service, cause string) {
	c.s.Helper()
	await.Until(c.s, patience, "top to show "+cause, func() error {
		c.call(request{})
		if result := c.s.try("west", "", "top", "$NS/"+service, "--by", "cause"); !strings.Contains(result.Out, cause) {
			return fmt.Errorf("found %+v", result)
		}
		return nil
	})
}

func TestFixedResponses(t *testing.T) {
	suite.Full.Require(t)
	runPolicyCases(t, map[string]func(*policyCase){
		"maintenance": func(c *policyCase) {
			page := "<p>100% %REQ(:PATH)% " + strings.Repeat("é", 2000) + "</p>"
			c.policy(fmt.Sprintf(`fixedResponse: {status: 503, body: %q, headers: [{name: content-type, value: text/html}, `+
				`{name: x-note, value: "%%REQ(:PATH)%%"}]}`, page))
			server := c.serve("west", "a")[0]
			answer := c.http().await(request{}, "the page", func(r response) bool { return r.status == 503 && r.body == page })
			if h := answer.header; h.Get("Content-Type") != "text/html" || h.Get("X-Note") != "%REQ(:PATH)%" || h.Get("X-Federator-Cause") != "" {
				c.Errorf("found the headers %v", h)
			}
			c.proxy.grpc(c.service).await(request{}, "UNAVAILABLE", failsWith(0, codes.Unavailable))
			c.http().awaitCause(c.service, "fixed-response")
			if seen := server.requests(); len(seen) > 0 {
				c.Errorf("the server has received %v", seen)
			}
			c.run("west", "delete", "trafficpolicy", "$NS/"+c.service)
			c.http().reaches(request{}, "a")
		},
		"rule": func(c *policyCase) {
			c.serve("west", "a")
			c.apply("west", routeYAML("HTTPRoute", c.service, `
- {name: gone, matches: [{path: {value: /v1}}]}
- {backendRefs: [{name: rule, port: 8080}]}`)+
				trafficPolicyYAML("gone", "kind: HTTPRoute, name: rule, sectionName: gone", "fixedResponse: {status: 410}"))
			c.http().await(request{path: "/v1"}, "410", func(r response) bool { return r.status == http.StatusGone && r.body == "" })
			c.http().reaches(request{}, "a")
			if report := c.try("west", "", "check"); strings.Contains(report.Out, c.expand("$NS/rule")) {
				c.Errorf("check reports the route:\n%s", report.Out)
			}
		},
		"empty": func(c *policyCase) {
			c.policy(fallbackYAML)
			c.serve("west")
			c.http().await(request{}, "the fallback", isFallback)
			c.http().awaitCause(c.service, "no-endpoint")
			c.serve("west", "a")
			c.http().reaches(request{}, "a")
		},
		"bodiless": func(c *policyCase) {
			c.policy("fixedResponse: {when: Unavailable, status: 204}")
			c.serve("west")
			c.http().await(request{}, "204", func(r response) bool { return r.status == http.StatusNoContent && r.body == "" })
			c.policy("fixedResponse: {when: Unavailable, status: 200}")
			c.http().await(request{}, "an empty 200", func(r response) bool { return r.status == http.StatusOK && r.body == "" })
		},
		"stopped": func(c *policyCase) {
			c.policy(fallbackYAML)
			server := c.serve("west", "a")[0]
			c.http().reaches(request{}, "a")
			server.setBehavior(always(unavailableAnswer))
			if answer := c.http().call(request{}); answer.status != http.StatusServiceUnavailable || answer.Server != "a" {
				c.Errorf("expected the server's own 503, found %+v", answer)
			}
			server.stop()
			c.http().await(request{}, "the fallback", isFallback)
		},
		"overflow": func(c *policyCase) {
			c.policy(fallbackYAML + ", circuitBreaker: {maxRequests: 1}")
			server := c.serve("west", "a")[0]
			c.http().reaches(request{}, "a")
			held, release := c.holdRequests(server)
			c.http().load(request{path: holdPath}, 10*time.Millisecond)
			c.awaitCount("held request", held, 1)
			c.http().await(request{}, "the fallback", isFallback)
			c.http().awaitCause(c.service, "circuit-breaker")
			release()
		},
	})
}

// awaitRequestsPerConnection waits until twelve requests arrive over connections that carry at most three.
func (c *client) awaitRequestsPerConnection() {
	c.s.Helper()
	await.Until(c.s, patience, "at most three requests on each connection", func() error {
		peers := map[string]int{}
		for range 12 {
			answer := c.call(request{})
			if peers[answer.Peer]++; answer.err != nil || peers[answer.Peer] > 3 {
				return fmt.Errorf("found %v, and the error %v", peers, answer.err)
			}
		}
		if len(peers) > 6 {
			return fmt.Errorf("connections are not reused: %v", peers)
		}
		return nil
	})
}

func TestRequestsPerConnection(t *testing.T) {
	suite.Full.Require(t)
	runPolicyCases(t, map[string]func(*policyCase){"reused": func(c *policyCase) {
		c.policy("circuitBreaker: {maxRequestsPerConnection: 3}")
		c.serve("west", "a")
		c.http().awaitRequestsPerConnection()
	}})
}

// expectQuota waits for the headers of a limit of five requests an hour, and follows them until the limit is used up.
func (c *client) expectQuota(r request) {
	c.s.Helper()
	first := c.await(r, "the quota", func(r response) bool { return r.header.Get("X-RateLimit-Limit") == "5" })
	remaining, _ := strconv.Atoi(first.header.Get("X-RateLimit-Remaining"))
	if remaining != 4 {
		c.s.Errorf("expected 4 remaining requests, found %v", first.header)
	}
	for want := remaining - 1; want >= -1; want-- {
		answer := c.call(r)
		h := answer.header
		reset, err := strconv.Atoi(h.Get("X-RateLimit-Reset"))
		refused := answer.status == http.StatusTooManyRequests
		if refused != (want < 0) || h.Get("X-RateLimit-Remaining") != strconv.Itoa(max(want, 0)) || err != nil || reset > 3600 || refused && reset < 1 {
			c.s.Errorf("expected %d remaining requests, found status %d and %v", want, answer.status, h)
		}
	}
}

func TestRateLimitHeaders(t *testing.T) {
	suite.Full.Require(t)
	s := newScenario(t)
	const limits = `rateLimits: [{requests: 5, unit: Hour, header: {name: x-key}, responseHeaders: true, %[1]s},
		{requests: 9, unit: Hour, header: {name: x-other}, %[1]s}]`
	s.export("west", "local", s.server("a"))
	server, _ := s.sidecar("west", "shop", "a")
	s.export("west", "shop", server)
	s.run("west", "mtls", "require", "$NS/shop", "--force")
	s.apply("west", trafficPolicyYAML("local", "kind: Service, name: local", fmt.Sprintf(limits, ""))+
		trafficPolicyYAML("shop", "kind: Service, name: shop", fmt.Sprintf(limits, "scope: Region")))
	proxy := s.envoy("west", "client")
	for _, c := range []*client{proxy.http("local"), proxy.http("shop")} {
		c.await(request{}, "an answer", served)
		c.expectQuota(request{header: map[string]string{"x-key": "a"}})
		for _, other := range []request{{}, {header: map[string]string{"x-other": "a"}}} {
			if h := c.call(other).header; h.Get("X-RateLimit-Limit") != "" {
				t.Errorf("%+v has no limit that asks for headers, and gets %v", other, h)
			}
		}
	}
}

func TestAGatewayGivesFixedResponsesAndQuotas(t *testing.T) {
	suite.Full.Require(t)
	s := newScenario(t)
	server := s.server("a")
	s.export("west", "shop", server)
	c := s.ingress()
	s.apply("west", trafficPolicyYAML("shop", "kind: Service, name: shop", fallbackYAML+", circuitBreaker: {maxRequestsPerConnection: 3}"))
	c.awaitRequestsPerConnection()
	s.apply("west", trafficPolicyYAML("closed", "kind: HTTPRoute, name: public", "fixedResponse: {status: 503, body: closed}"))
	c.await(request{}, "the page", func(r response) bool {
		return r.status == http.StatusServiceUnavailable && r.body == "closed" && r.header.Get("X-Federator-Cause") == ""
	})
	s.run("west", "delete", "trafficpolicy", "$NS/closed")
	c.reaches(request{}, "a")
	server.stop()
	c.await(request{}, "the fallback", isFallback)

	s.export("west", "shop", s.server("b"))
	c.reaches(request{}, "b")
	s.apply("west", `{apiVersion: federator.dev/v1alpha1, kind: EdgePolicy, metadata: {name: quota, namespace: $NS},
  spec: {targetRefs: [{kind: HTTPRoute, name: public}], rateLimits: [{requests: 5, unit: Hour, responseHeaders: true}]}}`)
	c.expectQuota(request{})
}

// The request passes the Envoys of the caller and of the server, which each add a span.
func TestB3HeadersContinueATrace(t *testing.T) {
	suite.Full.Require(t)
	s := newScenario(t)
	otlp := s.collector()
	s.apply("west", telemetryYAML("shop", "tracing: {b3: true, samplingPercentage: 0, collector: {address: '"+otlp.endpoint.address()+"'}}"))
	server, sidecar := s.sidecar("west", "shop", "a")
	s.export("west", "shop", server)
	s.run("west", "mtls", "require", "$NS/shop", "--force")
	sidecar.flushQuickly()
	c := s.envoy("west", "client").flushQuickly().http("shop")

	const parent = "00f067aa0ba902b7"
	long := func(digit string) string { return strings.Repeat(digit, 32) }
	separate := func(trace, name, value string) map[string]string {
		return map[string]string{"x-b3-traceid": trace, "x-b3-spanid": parent, "x-b3-parentspanid": parent, name: value}
	}
	for name, test := range map[string]struct {
		header         map[string]string
		trace, sampled string
	}{
		"separate headers": {separate(long("1"), "x-b3-sampled", "1"), long("1"), "1"},
		"64 bits":          {separate(long("2")[:16], "x-b3-sampled", "true"), long("0")[:16] + long("2")[:16], "1"},
		"debug":            {separate(long("3"), "x-b3-flags", "1"), long("3"), "1"},
		"one header":       {map[string]string{"b3": long("4") + "-" + parent + "-1-" + parent}, long("4"), "1"},
		"not sampled":      {separate(long("5"), "x-b3-sampled", "0"), long("5"), "0"},
		"W3C wins":         {map[string]string{"b3": long("6") + "-" + parent + "-0", "traceparent": "00-" + long("7") + "-" + parent + "-01"}, long("7"), "1"},
	} {
		await.Until(s, patience, name, func() error {
			h := c.call(request{header: test.header}).Header
			last := h.Get("X-B3-Spanid")
			if h.Get("Traceparent") != "00-"+test.trace+"-"+last+"-0"+test.sampled || h.Get("B3") != test.trace+"-"+last+"-"+test.sampled ||
				h.Get("X-B3-Traceid") != test.trace || h.Get("X-B3-Sampled") != test.sampled || h.Get("X-B3-Parentspanid") != "" {
				return fmt.Errorf("the server has received %v", h)
			}
			spans := otlp.find(func(c span) bool { return c.trace == test.trace && c.parent == parent })
			if (test.sampled == "1") != (len(spans) > 0 && len(descendants(otlp, spans[len(spans)-1])) == 2) {
				return fmt.Errorf("found the spans %v", spans)
			}
			return nil
		})
	}
	for _, header := range []map[string]string{nil, {"b3": "0"}, {"b3": "nonsense"}, separate("abc", "x-b3-sampled", "1")} {
		answer := c.call(request{header: header})
		if h := answer.Header; answer.err != nil || len(h.Get("X-B3-Traceid")) != 32 || h.Get("X-B3-Sampled") != "0" {
			t.Errorf("%v: expected a new trace, found %+v", header, answer)
		}
	}
}
