package demo

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// checkoutVersion is another version of shop/checkout. It has two endpoints in every region, one in
// each zone, and gets no traffic until a route sends it some.
type checkoutVersion struct {
	service    string
	firstOctet int // in region k, its endpoints are 127.10.k.firstOctet and the next address
}

func checkoutVersions() []checkoutVersion {
	return []checkoutVersion{{"shop/checkout-v2", 31}, {badVersion, 41}}
}

func (l *Lab) canaryFile() string { return filepath.Join(l.dir, "canary.yaml") }

// canaryRoute returns a route that sends some traffic of shop/checkout to its second version.
func (p *Plan) canaryRoute() string {
	_, port, _ := strings.Cut(p.Endpoints[0].Address, ":")
	return fmt.Sprintf(`# Change the weights, and apply this file again.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs:
    - {group: "", kind: Service, name: checkout}
  rules:
    - matches:
        - headers: [{name: x-canary, value: "yes"}]
      backendRefs:
        - {name: checkout-v2, port: %[1]s}
    - backendRefs:
        - {name: checkout, port: %[1]s, weight: 80}
        - {name: checkout-v2, port: %[1]s, weight: 20}
`, port)
}

// writeCanaryRoute writes the route for the user to apply. It keeps the file of an earlier run, which the user may have edited.
func (l *Lab) writeCanaryRoute() error {
	if _, err := os.Stat(l.canaryFile()); err == nil {
		return nil
	}
	return os.WriteFile(l.canaryFile(), []byte(l.canaryRoute()), 0o600)
}

func (l *Lab) canaryGuide() string {
	return fmt.Sprintf(`Send 20%% of shop/checkout to its second version (127.10.k.31 and .32) in all regions:
  federator apply -f %s
  for i in $(seq 100); do %s %s | head -1; done | sort | uniq -c
  federator resolve shop/checkout --header x-canary=yes
  federator delete httproute shop/checkout
`, l.canaryFile(), dig(l.Replicas[0]), l.hostName("checkout"))
}
