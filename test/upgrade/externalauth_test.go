//go:build e2e

package upgrade

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/ingresstest"
)

const checkedRoutes = `
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: public, namespace: shop},
 spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 8080}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: public, namespace: shop}
spec:
  parentRefs: [{name: public}]
  rules:
    - matches: [{path: {value: /filter}}]
      filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: checkout}, http: {}}}]
      retry: {codes: [503]}
      backendRefs: [{name: checkout}]
    - {name: policy, matches: [{path: {type: RegularExpression, value: "(?i)/policy.*"}}], backendRefs: [{name: checkout}]}
    - backendRefs: [{name: checkout}]
---
{apiVersion: federator.dev/v1alpha1, kind: EdgePolicy, metadata: {name: public, namespace: shop},
 spec: {targetRefs: [{kind: HTTPRoute, name: public, sectionName: policy}], externalAuth: {protocol: HTTP, backendRef: {name: checkout}}}}
`

// checkedRoutes shows that external authorization waits for every region. A region that has written none of those objects
// can still be downgraded, and must then fail their requests.
func (b builds) checkedRoutes(t *testing.T) {
	t.Parallel()
	f := fleet.New(t, b.old)
	f.Serve("west", fleet.ServicesFile(checkout, f.Endpoints(1)...))
	f.Grow(1, "west", "east")
	west, east := f.Replicas("west")[0], f.Replicas("east")[0]
	file := f.Write("routes.yaml", checkedRoutes)

	replace(f, west, b.current)
	f.Until(patience, "west to refuse the objects", func() error {
		return says(west.CLI("apply", "-f", file), "upgrade east/"+east.Name+" first")
	})
	replace(f, east, b.current)
	succeedsWithin(f, west, "apply", "-f", file)
	succeedsWithin(f, east, "get", "edgepolicy", "shop/public")
	replace(f, east, b.old)

	address := ingresstest.StartPrinted(t, east, "shop/public").At(8080)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for path, want := range map[string]int{"/": 200, "/filter": 500, "/filter;x": 400, "/POLICY": 500} {
		f.Until(patience, fmt.Sprint(path, " to get status ", want), func() error {
			response, err := client.Get("http://" + address + path)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if response.StatusCode != want {
				return fmt.Errorf("found %s", response.Status)
			}
			return nil
		})
	}
}
