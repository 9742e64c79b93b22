//go:build e2e

package encryption

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/suite"
)

const checkedRoute = `
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {namespace: shop, name: edge},
 spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 8080}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {namespace: shop, name: web},
 spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: web}],
   filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: %s}, http: {}}}]}]}}
`

// The server of a gateway's checks runs only in another region. Each check has the path of its request, with the marker.
func TestTheChecksOfAGatewayAreEncrypted(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	const secret = "the-path-of-a-visitor"
	w := world.Start(t, world.Region{Name: "west"}, world.Region{Name: "east"})
	w.Machine("west", "web").As("shop/web").Serve("shop/web", 8080, "hello")
	edge := w.Machine("west", "edge")
	visit := world.Request(&http.Client{Transport: &http.Transport{DialContext: w.Machine("west", "visitor").DialContext}},
		http.MethodGet, edge.URL(8080)+"/"+secret, "")
	edge.IngressGateway(world.Ingress{Gateway: "shop/edge"})

	// The server without a sidecar shows that the capture can find the marker.
	for _, server := range []struct {
		name  string
		flags []string
	}{{"meshed", []string{"--mesh"}}, {"plain", nil}} {
		m := w.Machine("east", server.name)
		capture := w.Capture(secret, m)
		m.As("shop/"+server.name).Serve("shop/"+server.name, 8080, "allowed", server.flags...)
		w.Apply(fmt.Sprintf(checkedRoute, server.name))
		w.Await("a check at "+server.name, func() error {
			if err := world.Expect(visit, "hello"); err != nil {
				return err
			}
			if readable := capture.Plaintext(); (len(readable) == 0) != (server.name == "meshed") {
				return fmt.Errorf("the marker is readable in %v", readable)
			}
			return nil
		})
	}
}
