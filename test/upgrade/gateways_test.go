//go:build e2e

package upgrade

import (
	"fmt"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/test/support/fleet"
)

// ingressObjects must not be stored beside an old replica, which would ignore or misread each of them.
var ingressObjects = map[string]string{
	"gateway": `{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: public, namespace: shop},
  spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 8080}]}}`,
	"httproute": `{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: public, namespace: shop},
  spec: {parentRefs: [{name: public}], rules: [{backendRefs: [{name: checkout}]}]}}`,
	"referencegrant": `{apiVersion: gateway.networking.k8s.io/v1, kind: ReferenceGrant, metadata: {name: public, namespace: shop},
  spec: {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: other}], to: [{group: "", kind: Secret}]}}`,
	"edgepolicy": `{apiVersion: federator.dev/v1alpha1, kind: EdgePolicy, metadata: {name: public, namespace: shop},
  spec: {targetRefs: [{kind: HTTPRoute, name: public}], maxBodyBytes: 1000}}`,
	"trafficpolicy": `{apiVersion: federator.dev/v1alpha1, kind: TrafficPolicy, metadata: {name: public, namespace: shop},
  spec: {targetRefs: [{kind: Service, name: checkout}], rateLimits: [{requests: 10, unit: Second, scope: Region}]}}`,
}

// gateways checks that the objects of ingress gateways wait for the last old replica, while the routes of services do
// not, and that no old replica can join afterwards.
func (b builds) gateways(t *testing.T) {
	t.Parallel()
	f := fleet.New(t, b.old)
	f.Serve("west", fleet.ServicesFile(checkout, f.Endpoints(1)...))
	f.Grow(1, "west", "east")
	west, east := f.Replicas("west")[0], f.Replicas("east")[0]
	succeedsWithin(f, west, "apply", "-f", f.Write("route.yaml", route))

	replace(f, east, b.current)
	for kind, object := range ingressObjects {
		f.Until(patience, "east to refuse the "+kind, func() error {
			return says(east.CLI("apply", "-f", f.Write("object.yaml", object)), "upgrade west/"+west.Name+" first")
		})
	}
	succeedsWithin(f, east, "delete", "httproute", checkout)
	succeedsWithin(f, east, "apply", "-f", f.Write("route.yaml", route))

	replace(f, west, b.current)
	for kind, object := range ingressObjects {
		succeedsWithin(f, east, "apply", "-f", f.Write("object.yaml", object))
		succeedsWithin(f, west, "get", kind, "shop/public", "--consistent")
	}
	succeedsWithin(f, west, "get", "httproute", checkout)
	refusesOldBuild(f, west, "west", fmt.Sprintf("has %d in force", traffic.IngressProtocol))
	refusesOldBuild(f, west, "south", fmt.Sprint("supports protocol ", traffic.IngressProtocol))
}
