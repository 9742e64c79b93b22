package envoystats_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/telemetry/envoystats"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
)

const routes = `
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {namespace: shop, name: the.edge},
  spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 8080}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {namespace: shop, name: outer},
  spec: {parentRefs: [{kind: Gateway, name: the.edge}], rules: [{backendRefs: [{name: web, port: 80}]}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {namespace: shop, name: inner},
  spec: {parentRefs: [{group: "", kind: Service, name: web}], rules: [{matches: [{path: {value: /a}}], backendRefs: [{name: web, port: 80}]}]}}`

func TestOnlyTheRulesAndGatewaysThatExistAreAccepted(t *testing.T) {
	replica := ingresstest.NewReplica(t)
	replica.Export(xdsserver.Set("shop/web", "west", "10.0.0.1:80"))
	replica.Apply(routes)
	replica.SyncIngress()
	view := ir.NewView(replica.Catalog, xdsserver.TrustDomain)
	view.Take(catalog.Changes{All: true}, time.Now())
	r := envoystats.NewReader(view, &ingress.Reporters{Directory: replica.Store})

	const (
		gateway = "the.edge-gateway"
		inner   = "rule 1 of httproute/shop/inner"
		outer   = "rule 1 of httproute/shop/outer"
		ofRule  = ir.RuleTargetPrefix + "web.shop:80/ingress-http1|west/west-1||+HTTP/1.1|2||-,route="
		once    = "web.shop:80/ingress-http1|west/west-1||HTTP/1.1|2||-,gatewayRoute="
	)
	for _, c := range []struct{ account, series, want string }{
		{"frontend", inWest + "2||-,route=" + inner, "federated shop/web; by " + inner + " federated shop/web"},
		{"frontend", inWest + "2||-,route=" + outer, "federated shop/web"},
		{"frontend", inWest + "2||-,route=rule 2 of httproute/shop/inner", "federated shop/web"},
		{"frontend", ofRule + outer, ""},
		{"frontend", "404||||4||NR.WHY.other", "ignored"},
		{"other-gateway", "404||||4||NR.WHY.other", "ignored"},
		{gateway, ofRule + outer, "by " + outer + " federated shop/web"},
		{gateway, ofRule + inner, ""},
		{gateway, once + outer, "federated shop/web; by " + outer + " federated shop/web"},
		{gateway, once + inner, "federated shop/web"},
		{gateway, ir.ObservedPrefix + once + outer, "by " + outer + " federated shop/web"},
		{gateway, "307||||3||-,gatewayRoute=", "gateway shop/the-edge; by no rule gateway shop/the-edge"},
		{"frontend", once + outer, "federated shop/web"},
		{gateway, "404||||4||NR.WHY.other", "gateway shop/the-edge no-route"},
		{gateway, "501||||5||DPE.WHY.other", "gateway shop/the-edge no-route"},
		{gateway, "500||||5||-.WHY.direct", "gateway shop/the-edge missing-backend"},
		{gateway, "500||||5||NC.WHY.other", "gateway shop/the-edge missing-backend"},
		{gateway, ir.RuleTargetPrefix + "404|||+|4||NR,route=.WHY.other", "by no rule gateway shop/the-edge no-route"},
	} {
		encoded, _ := proto.Marshal(xdsserver.Metrics(requests(c.series, 3)))
		report, _ := r.Read(encoded, "spiffe://acme.example/ns/shop/sa/"+c.account, "west", time.Now())
		var found []string
		for _, row := range report.Rows {
			found = append(found, strings.TrimSpace(fmt.Sprint(row.Kind, " ", row.Service, " ", row.Cause, row.Route)))
		}
		for _, row := range report.Routes {
			found = append(found, strings.TrimSpace(fmt.Sprint("by ", row.Route, " ", row.Kind, " ", row.Service, " ", row.Cause)))
		}
		if report.Ignored > 0 {
			found = append(found, "ignored")
		}
		if strings.Join(found, "; ") != c.want {
			t.Errorf("%s from %s: expected %q, found %q", c.series, c.account, c.want, found)
		}
	}
}
