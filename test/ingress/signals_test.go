//go:build e2e

package ingress

import (
	"net/netip"
	"os"
	"testing"

	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/must"
)

func TestAGatewayReportsEachRequestAndConnectionOnce(t *testing.T) {
	t.Parallel()
	r := ingresstest.NewReplica(t)
	b := newBackend(t, "b", nil)
	routes := gateway(httpListener, "name: tcp, protocol: TCP, port: 5432")
	for _, name := range []string{"web", "slow", "limited", "logged", "db"} {
		r.Export(ingresstest.HTTPSet("shop/"+name, "east", b.address))
		routes += route(name, name, "name: other, "+at("/other")+to(name), to(name))
	}
	r.Export(ingresstest.HTTPSet("shop/web", "west", netip.MustParseAddrPort("127.0.0.1:1")))
	policies, err := os.ReadFile("testdata/policies.yaml")
	must.OK(t, err)
	r.Apply(routes + "---\n" + string(policies) + `---
{apiVersion: gateway.networking.k8s.io/v1, kind: TCPRoute, metadata: {namespace: shop, name: db},
  spec: {parentRefs: [{kind: Gateway, name: edge}], rules: [{` + to("db") + `}]}}`)
	e := r.StartEnvoy("shop/edge")
	c := newClient(t, e.At(8080), nil)

	c.expect(t, "b", "http://web/") // after an attempt in west
	must.OK(t, openWebSocket(t, e.At(8080), "web", nil).Close())
	c.expect(t, "418", "http://slow/other")
	c.expect(t, "b", "http://limited/")
	c.expect(t, "429", "http://limited/")
	c.expect(t, "503", "http://logged/?fail=1")
	c.expect(t, "404", "http://unknown/")
	newClient(t, e.At(5432), nil).expect(t, "b", "http://any/")

	const from = "shop/edge-gateway in west: federated "
	r.Received.Await(t, "shop/db", from+"shop/db in east-1 plaintext: connections=1 sent=*")
	r.Received.Await(t, "shop/web", from+"shop/web in east-1 plaintext: 2xx=2")
	r.Received.Await(t, "shop/slow", from+"shop/slow [injected-fault]: 4xx=1 errors=1")
	r.Received.Await(t, "shop/limited", from+"shop/limited in east-1 plaintext: 2xx=1",
		from+"shop/limited [rate-limited rateLimits of trafficpolicy/shop/limited]: 4xx=1")
	r.Received.Await(t, "shop/logged", from+"shop/logged in east-1 plaintext [server-error]: 5xx=1 errors=1")
	equal(t, "ignored entries", r.Received.Ignored(), 0)
}
