//go:build e2e

package upgrade

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/machines"
)

// ingressObjects are those of an ingress gateway, by their kinds.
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

// keepsObjectsAndMachines stores the objects of an ingress gateway and registers a machine with the old build. It checks
// that both regions have them after each is upgraded, and that the machine can still change its registration.
func (b builds) keepsObjectsAndMachines(t *testing.T) {
	t.Parallel()
	f := fleet.New(t, b.old)
	endpoints := f.Endpoints(2)
	listed, registered := endpoints[0], endpoints[1]
	f.Serve("west", fleet.ServicesFile(checkout, listed))
	f.Grow(1, "west", "east")
	west := f.Replicas("west")[0]
	// They are one change, because a policy that protects a route is refused before that route has its Gateway.
	objects := strings.Join(slices.Sorted(maps.Values(ingressObjects)), "\n---\n")
	succeedsWithin(f, west, "apply", "-f", f.Write("objects.yaml", objects))
	var created token.Token
	f.Until(patience, "a token", func() (err error) {
		created, err = machines.NewToken(west, "shop")
		return err
	})
	machine := machines.At(f, created, registered.Address)
	client := machine.Register(f, machine.Registration(checkout))

	for _, upgraded := range f.Replicas("") {
		replace(f, upgraded, b.current)
		f.AnswersAll(patience, f.Replicas(""), checkout, "west", listed, registered)
		for kind := range ingressObjects {
			succeedsWithin(f, upgraded, "get", kind, "shop/public", "--consistent")
		}
	}
	if err := client.Set(nil); err != nil {
		t.Fatal(err)
	}
	f.AnswersAll(patience, f.Replicas(""), checkout, "west", listed)
}
