//go:build e2e

package traffic

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/manual"
)

// The cases have the names of the policies in the manual.
func TestTrafficPolicyExamplesInTheManual(t *testing.T) {
	page := manual.Page(t, "../../docs/mesh/traffic-policies.md")
	checks := map[string]func(*policyCase, []*echoServer){
		"retries": func(c *policyCase, servers []*echoServer) {
			servers[0].setBehavior(always(unavailableAnswer))
			c.http().reaches(request{}, "b")
		},
		"breaker": func(c *policyCase, servers []*echoServer) {
			servers[0].setBehavior(always(unavailableAnswer))
			await.Until(c, patience, "an ejection", func() error {
				for range 12 {
					c.http().call(request{})
				}
				return errors.Join(c.http().call(request{}).err, c.http().call(request{}).err)
			})
		},
		"sticky": func(c *policyCase, _ []*echoServer) { awaitPinned(c.http(), 2, newUser) },
		"chaos": func(c *policyCase, _ []*echoServer) {
			client := c.http()
			await.Until(c, patience, "an injected error", func() error {
				for range 20 {
					if strings.Contains(client.call(request{}).body, "fault filter abort") {
						return nil
					}
				}
				return errors.New("found none")
			})
		},
		"limits": func(c *policyCase, _ []*echoServer) {
			client, key := c.http(), request{header: map[string]string{"x-api-key": "a"}}
			await.Until(c, patience, "the limit", func() error {
				if served := allowed(client, key) + allowed(client, key); served > 10 {
					return fmt.Errorf("%d requests were served", served)
				}
				return nil
			})
		},
		"closed": func(c *policyCase, _ []*echoServer) {
			client := c.http()
			await.Until(c, patience, "the notice", func() error {
				if body := client.call(request{}).body; !strings.Contains(body, "back at noon") {
					return fmt.Errorf("found %q", body)
				}
				return nil
			})
		},
		"callers":  func(*policyCase, []*echoServer) {}, // TestRateLimitsByCaller has the servers that it needs
		"regional": func(*policyCase, []*echoServer) {}, // and so has TestRegionalRateLimits
	}
	cases := map[string]func(*policyCase){}
	for _, example := range regexp.MustCompile("(?s)```yaml\n(.*?metadata: {name: (\\w+).*?)```").FindAllStringSubmatch(page, -1) {
		cases[example[2]] = func(c *policyCase) {
			policy := strings.NewReplacer("namespace: shop", "namespace: $NS", "name: checkout", "name: "+c.service).Replace(example[1])
			c.apply("west", policy, "--force") // before its service
			servers := c.serve("west", "a", "b")
			if c.service != "closed" {
				c.http().await(request{}, "an answer", served)
			}
			checks[c.service](c, servers)
		}
	}
	if len(cases) != len(checks) {
		t.Fatalf("the manual has %d examples, and this test checks %d", len(cases), len(checks))
	}
	runPolicyCases(t, cases)
}
