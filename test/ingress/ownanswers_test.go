//go:build e2e

package ingress

import (
	"os"
	"regexp"
	"testing"

	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/ingresstest"
)

const ownAnswerPolicies = `---
{apiVersion: federator.dev/v1alpha1, kind: TelemetryPolicy, metadata: {namespace: shop, name: edge},
  spec: {targetRefs: [{kind: Gateway, name: edge}], accessLog: {}}}
---
{apiVersion: federator.dev/v1alpha1, kind: EdgePolicy, metadata: {namespace: shop, name: office},
  spec: {targetRefs: [{kind: HTTPRoute, name: office}], clientAddresses: {allow: [192.0.2.0/24]}}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: TCPRoute, metadata: {namespace: shop, name: db},
  spec: {parentRefs: [{kind: Gateway, name: edge}], rules: [{backendRefs: [{name: web, port: 80}]}]}}`

func TestAGatewayLogsAndCountsItsOwnAnswers(t *testing.T) {
	t.Parallel()
	r := ingresstest.NewReplica(t)
	r.Export(ingresstest.HTTPSet("shop/web", "west", newBackend(t, "b", nil).address))
	const redirect = "filters: [{type: RequestRedirect, requestRedirect: {hostname: elsewhere}}]"
	r.Apply(gateway(httpListener, "name: tcp, protocol: TCP, port: 5432") + route("office", "office", to("web")) +
		route("web", "web", at("/broken")+to("missing"), at("/old")+redirect, to("web")) + ownAnswerPolicies)
	e := r.StartEnvoy("shop/edge")
	c := newClient(t, e.At(8080), nil)

	c.expect(t, "b", "http://web/")
	c.expect(t, "500", "http://web/broken")
	c.expect(t, "302", "http://web/old")
	c.expect(t, "403", "http://office/")
	c.expect(t, "404", "http://unknown/wp-admin?secret")
	tcp := newClient(t, e.At(5432), nil)
	tcp.expect(t, "b", "http://any/")
	tcp.transport.CloseIdleConnections()

	for _, line := range []string{
		`"backend":"web.shop:80.*"gateway":"shop/edge".*"route":"rule 3 of httproute/shop/web","side":"gateway".*"status":200`,
		`"path":"/broken".*"route":"rule 1 of httproute/shop/web".*"status":500`,
		`"path":"/old".*"status":302`,
		`"client":"127\..*"route":"rule 1 of httproute/shop/office".*"status":403`,
		`"details":"route_not_found".*"path":"/wp-admin",.*"status":404`,
		`"protocol":"TCP","side":"gateway"`,
	} {
		await.True(t, patience, "the log line "+line, func() bool {
			text, _ := os.ReadFile(e.Log)
			return regexp.MustCompile(line).Match(text)
		})
	}
}
