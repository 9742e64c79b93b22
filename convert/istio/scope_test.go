package istio

import (
	"fmt"
	"strings"
	"testing"
)

// guardedShop is securedCluster with its pods, a gateway, and a waypoint. The Service web gets some labels.
func guardedShop(labels string) string {
	return strings.Replace(securedCluster, "name: web, namespace: shop", "name: web, namespace: shop, labels: {"+labels+"}", 1) + `
---
{apiVersion: v1, kind: Pod, metadata: {name: web, namespace: shop, labels: {app: web, version: v1}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: db, namespace: shop, labels: {app: db, version: v1}}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: waypoint, namespace: shop}, spec: {gatewayClassName: istio-waypoint}}
`
}

func securityObject(kind, namespace, name, spec string) string {
	return fmt.Sprintf("---\n{apiVersion: security.istio.io/v1, kind: %s, metadata: {name: %s, namespace: %s}, spec: {%s}}\n", kind, name, namespace, spec)
}

func TestAWaypointsPolicyGovernsTheServicesThatUseIt(t *testing.T) {
	const uses, fromA = "istio.io/use-waypoint: waypoint", ", rules: [{from: [{source: {namespaces: [a]}}]}]"
	const target = "targetRefs: [{kind: Gateway, name: waypoint}]"
	namespace := func(labels string) string {
		return "---\n{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {" + labels + "}}}\n"
	}
	own := securityObject("AuthorizationPolicy", "shop", "own", target+fromA)
	behind := func(source string) string {
		return securityObject("AuthorizationPolicy", "shop", "behind", "selector: {matchLabels: {app: web}}, rules: [{from: [{source: {"+source+"}}]}]")
	}
	// allowed says whether a/x and b/x may call web, and whether b/x may call db.
	type allowed struct{ AToWeb, BToWeb, BToDB bool }
	for name, c := range map[string]struct {
		input string
		want  allowed
	}{
		"a Service's label":   {guardedShop(uses) + namespace("") + own, allowed{true, false, true}},
		"a namespace's label": {guardedShop("") + namespace(uses) + own, allowed{true, false, false}},
		"an opt-out":          {guardedShop("istio.io/use-waypoint: none") + namespace(uses) + own, allowed{true, true, false}},
		"no Namespace":        {guardedShop("") + own, allowed{true, false, false}},
		"no waypoint":         {strings.Replace(guardedShop(uses), "name: waypoint", "name: other", 1) + namespace("") + own, allowed{true, false, true}},
		"another namespace's waypoint": {guardedShop(uses+", istio.io/use-waypoint-namespace: common") + namespace("") +
			securityObject("AuthorizationPolicy", "common", "own", target+fromA), allowed{true, false, true}},
		"the class": {guardedShop(uses) + namespace("") +
			securityObject("AuthorizationPolicy", "istio-system", "own", "targetRefs: [{kind: GatewayClass, name: istio-waypoint}]"+fromA), allowed{true, false, true}},
		"a token": {guardedShop(uses) + namespace("") +
			securityObject("RequestAuthentication", "shop", "own", target+", jwtRules: [{issuer: i, jwksUri: 'https://i.example'}]"), allowed{false, false, true}},
		"pods that admit only the waypoint": {guardedShop(uses) + namespace("") + own + behind("principals: [cluster.local/ns/shop/sa/waypoint]"),
			allowed{true, false, true}},
		"pods that admit others": {guardedShop(uses) + namespace("") + own + behind("namespaces: [b, shop]"), allowed{false, false, true}},
	} {
		result := convert(t, c.input)
		e := newEnforcer(t, result)
		may := func(caller string, pod int) bool {
			return e.allows(visit{pod: pod, port: 8080, caller: caller, method: "GET", path: "/"})
		}
		if got := (allowed{may("a/x", 0), may("b/x", 0), may("b/x", 2)}); got != c.want {
			t.Errorf("%s: got %+v, want %+v\n%v", name, got, c.want, result.Remarks)
		}
	}
}

// The pods of shop have no Service here, and a gateway or another namespace's Service has the same label.
func TestAPolicyGovernsEveryWorkloadThatItsSelectorMatches(t *testing.T) {
	const pod = "{apiVersion: v1, kind: Pod, metadata: {name: job, namespace: shop, labels: {version: v1}}}\n"
	const selector = "selector: {matchLabels: {version: v1}}"
	const gateway = `---
{apiVersion: v1, kind: Pod, metadata: {name: edge, namespace: shop, labels: {istio: edge, version: v1}}}
---
{apiVersion: networking.istio.io/v1, kind: Gateway, metadata: {name: g, namespace: shop},
  spec: {selector: {istio: edge}, servers: [{port: {number: 80, protocol: HTTP}, hosts: ["*"]}]}}
`
	const elsewhere = "---\n{apiVersion: v1, kind: Service, metadata: {name: b, namespace: bank}, spec: {selector: {version: v1}, ports: [{port: 80}]}}\n"
	for name, input := range map[string]string{
		"rules beside a gateway":     gateway + securityObject("AuthorizationPolicy", "shop", "a", selector),
		"mTLS beside a gateway":      gateway + securityObject("PeerAuthentication", "shop", "a", selector+", mtls: {mode: STRICT}"),
		"a token beside a gateway":   gateway + securityObject("RequestAuthentication", "shop", "a", selector+", jwtRules: [{issuer: i}]"),
		"rules for other namespaces": elsewhere + securityObject("AuthorizationPolicy", "istio-system", "a", selector),
	} {
		if result := convert(t, pod+input); newEnforcer(t, result).allows(visit{port: 9000, method: "GET", path: "/"}) {
			t.Errorf("%s: the pod is open\n%v", name, result.Remarks)
		}
	}
}
