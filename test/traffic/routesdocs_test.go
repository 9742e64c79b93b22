//go:build e2e

package traffic

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/must"
)

// routeExamples returns the YAML examples of docs/mesh/routes.md, moved to the scenario's namespace.
func routeExamples(s *scenario) (examples []string) {
	page, err := os.ReadFile("../../docs/mesh/routes.md")
	must.OK(s, err)
	for _, block := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		examples = append(examples, strings.NewReplacer("namespace: shop", "namespace: $NS", "namespace: staging", "namespace: $NS-staging").Replace(block[1]))
	}
	return examples
}

func TestTheExamplesOfRoutesDoWhatTheManualAndResolveSay(t *testing.T) {
	s := newScenario(t)
	examples := routeExamples(s)
	if len(examples) != 4 {
		t.Fatalf("expected a canary, an A/B test, a GRPCRoute and a grant, found %d examples", len(examples))
	}
	s.export("west", "checkout", s.server("old"))
	s.export("west", "checkout-v2", s.server("new"))
	c := s.grpcClient("west", "frontend", "checkout")
	resolve := func(pattern string, flags ...string) {
		t.Helper()
		s.awaitOutput("west", "(?s)"+pattern, append([]string{"resolve", "$NS/checkout"}, flags...)...)
	}

	s.apply("east", examples[0])
	c.awaitShares(request{}, map[string]float64{"old": 0.8, "new": 0.2})
	s.awaitOutput("west", `checkout=80,checkout-v2=20 +Accepted`, "get", "httproutes", "-n", "$NS")
	resolve(`/checkout +80% +80%.*/checkout-v2 +20% +20%`)

	s.apply("east", examples[1])
	c.reaches(request{header: headers("x-canary", "yes")}, "new")
	c.reaches(request{}, "old")
	resolve(`GET /api\?a=b\n.*allowed.* 1 +yes +header x-canary is yes.*/checkout-v2 +100% +100%.*DNS clients: 100% \S+/checkout\n`,
		"--path", "/api", "--query", "a=b", "--header", "x-canary=yes", "--as", "$NS/frontend")
	resolve(`"mismatch": "header x-canary is yes".*"outcome": "forward"`, "--header", "X-Canary: no", "-o", "json")

	s.apply("east", examples[2])
	c.reaches(request{path: "/shop.v1.Checkout/Pay"}, "new")
	resolve(`rule 1 of grpcroute.*warning: httproute\S+ not in effect`, "--grpc-method", "shop.v1.Checkout/Pay")

	s.apply("east", examples[3])
}
