//go:build e2e

package xds

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
)

// setTrafficPolicy replaces the TrafficPolicy of shop/checkout with settings in JSON.
func setTrafficPolicy(t *testing.T, s *xdsserver.Server, settings string) {
	p := traffic.Policy{TargetRefs: []traffic.TargetRef{{Kind: "Service", Name: "checkout"}}}
	must.OK(t, json.Unmarshal([]byte(settings), &p.Settings))
	if errs := p.Validate(); len(errs) > 0 {
		t.Fatal(errs)
	}
	now := time.Now().UnixNano() // a fault's duration counts from it
	s.Publish(xdsserver.Region, catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.ObjectKind(traffic.TrafficPolicy.StoredAs()), Name: "shop/checkout"}, Spec: []byte(asJSON(t, p)),
		Version: catalog.ObjectVersion{Generation: uint64(now), HLC: now, Region: xdsserver.Region},
	}})
}

// test/traffic observes each setting with grpc-go and Envoy. This test shows that the other
// languages reject none of them, and keep the weights of localities with every algorithm.
func TestLanguagesAcceptTrafficPolicies(t *testing.T) {
	const limits = `"circuitBreaker": {"maxRequests": 100, "maxConnections": 1}, "timeouts": {"request": "1m", "backendRequest": "1m"},
		"rateLimits": [{"requests": 1, "unit": "Hour"}],
		"retry": {"attempts": 10, "codes": [503], "grpcCodes": ["UNAVAILABLE", "DEADLINE_EXCEEDED"], "backoff": "1ms", "budget": {"percent": 1}}`
	const outliers = `"outlierDetection": {"failurePercentage": 100, "consecutive5xxErrors": 1}`
	eachLanguage(t, func(t *testing.T, s *xdsserver.Server, l language) {
		c, others := l.client(t, l.bootstrap(t, s, "shop/frontend")), limits+", "+outliers
		if l.name == "java" { // its outlier detection can hang a call whenever a connection is dropped, so it comes last
			others = limits
		}
		s.Object(catalog.KindPolicy, "shop/checkout", catalog.Policy{Weights: map[string]uint32{"west": 3, "east": 1}})
		for i, balancer := range []string{
			`{"type": "LeastRequest", "slowStart": {"window": "1m"}}`, `{"type": "BackendUtilization"}`,
			`{"consistentHash": {"cookie": {"name": "session"}}}`, `{"consistentHash": {"header": "x-absent"}}`,
		} {
			t.Log(balancer)
			setTrafficPolicy(t, s, `{"loadBalancer": `+balancer+`, `+others+`}`)
			west, east := fmt.Sprint("west-", i), fmt.Sprint("east-", i)
			s.Export(xdsserver.Set("shop/checkout", "west", plainServer(t, west)),
				xdsserver.Set("shop/checkout", "east", plainServer(t, east), plainServer(t, east), plainServer(t, east)))
			c.reachesAll(t, west, east)
			await.Until(t, patience, "west to get about 75% of the calls, not the 50% of weights for each endpoint", func() error {
				found := map[string]int{}
				for range 300 {
					name, _, err := c()
					must.OK(t, err)
					found[name]++
				}
				if found[west] < 195 || found[west] > 255 {
					return fmt.Errorf("found %v", found)
				}
				return nil
			})
		}
		t.Log("the programs send the same x-user in every call")
		setTrafficPolicy(t, s, `{"loadBalancer": {"consistentHash": {"header": "x-user"}}, `+others+`}`)
		acknowledged(t, s)
		staysWithOneOf := func(first, second string) {
			await.Until(t, patience, "the calls to stay with one server", func() error {
				found := map[string]int{}
				for range 60 {
					name, _, _ := c()
					found[name]++
				}
				if found[first] != 60 && found[second] != 60 {
					return fmt.Errorf("found %v", found)
				}
				return nil
			})
		}
		s.Export(xdsserver.Set("shop/checkout", "west", plainServer(t, "a")), xdsserver.Set("shop/checkout", "east", plainServer(t, "b")))
		staysWithOneOf("a", "b")
		t.Log("outlier detection")
		const hashed = `"loadBalancer": {"consistentHash": {"header": "x-user"}}, ` + outliers
		setTrafficPolicy(t, s, `{`+hashed+`}`)
		acknowledged(t, s)
		staysWithOneOf("a", "b")
		t.Log("a fault")
		setTrafficPolicy(t, s, `{`+hashed+`, "fault": {"duration": "1h", "delay": {"fixedDelay": "1ms", "percentage": 50}, "abort": {"grpcStatus": "DATA_LOSS", "percentage": 100}}}`)
		c.fails(t, "DATA_LOSS")
	})
}
