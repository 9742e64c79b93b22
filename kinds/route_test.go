package kinds_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds"
)

// gatewayHeader is the first four lines of a document.
func gatewayHeader(kind string) string {
	return "apiVersion: gateway.networking.k8s.io/v1\nkind: " + kind + "\nmetadata: {name: checkout.v2, namespace: shop}\nspec:\n"
}

// routeWith returns a route whose only rule has a field on each line, starting with line 8.
func routeWith(kind string, fields ...string) string {
	return gatewayHeader(kind) + "  parentRefs: [{group: '', kind: Service, name: checkout}]\n  rules:\n  - name: first\n    " + strings.Join(fields, "\n    ") + "\n"
}

func httpRouteWith(fields ...string) string { return routeWith("HTTPRoute", fields...) }

func withFilter(filter string) string {
	return httpRouteWith("filters:", "- {type: ResponseHeaderModifier, responseHeaderModifier: {remove: [a]}}", "- "+filter)
}

var fullHTTPRoute = httpRouteWith(
	"matches: [{path: {value: /api/}, method: POST, headers: [{name: X-User, value: 'a.*', type: RegularExpression}], queryParams: [{name: Q, value: 1}]}]",
	"timeouts: {request: 1m500ms, backendRequest: 0s}",
	"retry: {attempts: 3, codes: [503], backoff: 100ms}",
	"filters:",
	"- {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: A, value: '100%'}], add: [{name: b, value: "+strings.Repeat("x", 2000)+"}], remove: [C]}}",
	"- {type: URLRewrite, urlRewrite: {hostname: a.example, path: {type: ReplacePrefixMatch, replacePrefixMatch: ''}}}",
	"- {type: RequestMirror, requestMirror: {backendRef: {name: shadow, port: 80}, fraction: {numerator: 1, denominator: 3}}}",
	"- {type: RequestMirror, requestMirror: {backendRef: {name: audit, namespace: other, port: 80}}}",
	"backendRefs: [{name: v1, port: 80}, {group: multicluster.x-k8s.io, kind: ServiceImport, name: v2, weight: 0}]",
) + `  - matches: [{path: {type: Exact, value: /}}, {}]
    filters: [{type: RequestRedirect, requestRedirect: {scheme: https, port: 8443, path: {type: ReplaceFullPath, replaceFullPath: /new}}}]
  - matches: [{path: {value: /pay}}]
    retry: {codes: []}
    backendRefs: [{name: v1, port: 80}]
`

var fullGRPCRoute = routeWith("GRPCRoute",
	"matches: [{method: {service: .shop.Cart}}, {method: {type: RegularExpression, method: '^Get.*$'}, headers: [{name: A, value: b}]}]",
	"backendRefs: [{name: v1, port: 80, filters: [{type: RequestHeaderModifier, requestHeaderModifier: {remove: [a]}}]}]")

var fullGrant = gatewayHeader("ReferenceGrant") + `  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: web}]
  to: [{group: "", kind: Service}, {group: multicluster.x-k8s.io, kind: ServiceImport, name: v2}]
`

func TestRoutesAreStoredWithTheDefaultsOfTheirCRDs(t *testing.T) {
	for text, parts := range map[string][]string{
		fullHTTPRoute: {
			`{"path":"/api","method":"POST","headers":[{"name":"x-user","value":"a.*","regex":true}],"query":[{"name":"Q","value":"1"}]}`,
			`"set":[{"name":"a","value":"100%"}]`, `"remove":["c"]`, `"rewrite":{"hostname":"a.example","prefix":""}`,
			`"perMillion":333333`, `{"namespace":"other","name":"audit"},"port":80,"weight":0},"perMillion":1000000`,
			`"name":"v1"},"port":80,"weight":1}`, `"name":"v2"},"import":true,"weight":0}`,
			`"timeouts":{"request":"1m0.5s","backendRequest":"0s"},"retry":{"attempts":3,"codes":[503],"backoff":"100ms"}`,
			`[{"path":"/","pathType":"Exact"},{}]`, `{"fullPath":"/new","scheme":"https","port":8443,"statusCode":302}`, `"retry":{"codes":[]}`,
		},
		fullGRPCRoute: {`[{"grpcService":"shop.Cart"},{"grpcMethod":"Get.*","grpcRegex":true,"headers":[{"name":"a","value":"b"}]}]`},
		fullGrant:     {`{"from":[{"kind":"HTTPRoute","namespace":"web"}],"to":[{},{"import":true,"name":"v2"}]}`},
	} {
		stored := specs(t, text)[0]
		for _, part := range parts {
			if !strings.Contains(stored, part) {
				t.Errorf("expected %s in %s", part, stored)
			}
		}
	}
}

func TestARouteFromKubectlIsTheSameAsTheFileThatCreatedIt(t *testing.T) {
	written := gatewayHeader("HTTPRoute") + `  parentRefs: [{group: "", kind: Service, name: checkout}]
  rules:
  - backendRefs: [{name: checkout, port: 80}]
`
	printed := `apiVersion: v1
kind: List
metadata: {resourceVersion: ""}
items:
- apiVersion: gateway.networking.k8s.io/v1beta1
  kind: HTTPRoute
  metadata:
    name: checkout.v2
    namespace: shop
    annotations: {kubectl.kubernetes.io/last-applied-configuration: "{}"}
    labels: {app: checkout}
    creationTimestamp: null
    generation: 4
  spec:
    hostnames: null
    parentRefs: [{group: core, kind: Service, name: checkout, namespace: shop}]
    rules:
    - matches: [{path: {type: PathPrefix, value: /}}]
      filters: []
      timeouts: {request: ""}
      backendRefs: [{group: "", kind: Service, name: checkout, port: 80, weight: 1}]
  status: {parents: [{controllerName: a/b, conditions: []}]}
`
	if diff := cmp.Diff(specs(t, written), specs(t, printed)); diff != "" {
		t.Error(diff)
	}
}

func TestTheRulesOfFlaggerAndArgoRolloutsAreAccepted(t *testing.T) {
	specs(t, httpRouteWith(
		"matches: [{path: {type: PathPrefix, value: /}, headers: [{name: Cookie, type: RegularExpression, value: '.*flagger-cookie.*tMsNvKxQpL.*'}]}]",
		"backendRefs:",
		"- {group: '', kind: Service, name: checkout-primary, port: 9898, weight: 0}",
		"- name: checkout-canary",
		"  port: 9898",
		"  weight: 100",
		"  filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {add: [{name: Set-Cookie, value: 'flagger-cookie=tMsNvKxQpL; Max-Age=86400'}]}}]",
		"filters:",
		"- {type: RequestHeaderModifier, requestHeaderModifier: {}}",
		"- {type: RequestMirror, requestMirror: {backendRef: {group: '', kind: Service, name: checkout-canary, port: 9898}}}",
		"- {type: CORS, cors: {allowOrigins: ['*'], allowCredentials: true, maxAge: 5}}",
	))
}

// invalidRoutes maps a document to its first problem, without the name of the object.
var invalidRoutes = map[string]string{
	httpRouteWith("backendRefs:", "- {name: a}", "- {name: b, weight: -1}"):              "f:10: rules[0].backendRefs[1].weight: expected a number from 0",
	httpRouteWith("backendRefs: [{name: a, weight: 10%}]"):                               "f:8: spec.rules[0].backendRefs[0].weight: expected a whole number",
	httpRouteWith("backendRefs: [{name: a, port: 65536}]"):                               "f:8: rules[0].backendRefs[0].port: expected a number from 1",
	httpRouteWith("backendRefs: [{name: a.shop}]"):                                       "f:8: rules[0].backendRefs[0].name: expected the name of a service",
	httpRouteWith("backendRefs: [{name: a, kind: ServiceImport}]"):                       "f:8: rules[0].backendRefs[0].kind: expected a Service",
	httpRouteWith("backendRefs: [{port: 80}]"):                                           "f:8: spec.rules[0].backendRefs[0].name: expected a value",
	httpRouteWith("backends: []"):                                                        "f:8: spec.rules[0].backends: unknown field",
	httpRouteWith("matches:", "- {}", "- path: {value: api}"):                            "f:10: rules[0].matches[1].path.value: expected a path",
	httpRouteWith("matches: [{path: {value: /a/..}}]"):                                   "f:8: rules[0].matches[0].path.value: expected a normalized path",
	httpRouteWith("matches: [{path: {value: //}}]"):                                      "f:8: rules[0].matches[0].path.value: expected a",
	httpRouteWith("matches: [{path: {type: Prefix}}]"):                                   "f:8: rules[0].matches[0].path.type: expected Exact",
	httpRouteWith("matches: [{path: {type: RegularExpression, value: '(?i)/a'}}]"):       "f:8: rules[0].matches[0].path.value: not all clients",
	httpRouteWith("matches: [{method: get}]"):                                            "f:8: rules[0].matches[0].method: expected one of GET",
	httpRouteWith("matches: [{headers: [{name: ':path', value: a}]}]"):                   "f:8: rules[0].matches[0].headers[0].name: expected the name",
	httpRouteWith("matches: [" + strings.Repeat("{method: GET},", 65) + "]"):             "f:8: rules[0].matches: expected at most 64",
	httpRouteWith("timeouts:", "  request: 1s", "  backendRequest: 2s"):                  "f:10: rules[0].timeouts.backendRequest: expected at most",
	httpRouteWith("timeouts: {request: 1.5s}"):                                           "f:8: rules[0].timeouts.request: expected a duration",
	httpRouteWith("retry: {codes: [200]}"):                                               "f:8: rules[0].retry.codes[0]: expected a number from 400",
	httpRouteWith("retry: {}") + "  - name: first\n":                                     "f:9: rules[1].name: another rule",
	withFilter("{type: RequestHeaderModifier, requestHeaderModifier: {remove: [Host]}}"): "f:10: rules[0].filters.requestHeaderModifier.remove[0]: the Host header",
	withFilter("{type: ResponseHeaderModifier, responseHeaderModifier: {}}"):             "f:10: rules[0].filters[1]: a filter of type ResponseHeaderModifier cannot be repeated",
	withFilter("{type: URLRewrite}"):                                                     "f:10: rules[0].filters[1]: a filter of type URLRewrite requires",
	withFilter("{type: Rewrite}"):                                                        "f:10: rules[0].filters[1].type: expected one of",
	withFilter("{type: ExtensionRef, extensionRef: {group: a, kind: B, name: c}}"):       "f:10: rules[0].filters[1]: filters of type ExtensionRef are not supported",
	withFilter("{type: RequestRedirect, requestRedirect: {statusCode: 200}}"):            "f:10: rules[0].filters.requestRedirect.statusCode: expected 301",

	withFilter("{type: RequestMirror, requestMirror: {backendRef: {name: a}, percent: 101}}"):            "f:10: rules[0].filters[1].requestMirror.percent: expected",
	withFilter(`{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: a, value: "\nb"}]}}`): "f:10: rules[0].filters.requestHeaderModifier.set[0].value: expected printable",
	withFilter("{type: RequestRedirect, requestRedirect: {}}") + "    backendRefs: [{name: a}]\n":        "f:11: rules[0].backendRefs: a rule that redirects",

	withFilter("{type: URLRewrite, urlRewrite: {path: {type: ReplacePrefixMatch, replacePrefixMatch: /}}}") + "    matches: [{path: {type: Exact}}]\n": "f:10: rules[0].filters.urlRewrite.path: ReplacePrefixMatch requires",

	routeWith("GRPCRoute", "matches: [{method: {}}]"):                                                  "f:8: rules[0].matches[0].method: expected service, method or both",
	routeWith("GRPCRoute", "matches: [{method: {service: a/b}}]"):                                      "f:8: rules[0].matches[0].method.service: expected a gRPC service",
	routeWith("GRPCRoute", "matches: [{method: {type: RegularExpression, method: '^a|^b'}}]"):          "f:8: rules[0].matches[0].method.method: remove ^",
	routeWith("GRPCRoute", "timeouts: {request: 1s}"):                                                  "f:8: spec.rules[0].timeouts: unknown field",
	gatewayHeader("HTTPRoute") + "  parentRefs: [{name: a, kind: Other}]\n":                            "f:5: parentRefs: expected a parent with kind: Service",
	gatewayHeader("HTTPRoute") + "  parentRefs: [{kind: Service, name: a}]\n":                          `f:5: parentRefs[0].group: expected ""`,
	gatewayHeader("HTTPRoute") + "  parentRefs: [{group: '', kind: Service, name: a, namespace: b}]\n": "f:5: parentRefs[0].namespace: consumer routes",
	strings.Replace(fullGrant, "HTTPRoute", "UDPRoute", 1):                                             "f:3: expected a grant from a route",
	strings.Replace(fullGrant, "name: v2}]", "name: ''}]", 1):                                          "f:6: to[1].name: the name is empty",
	strings.Replace(fullGrant, "checkout.v2", "Checkout", 1):                                           "f:3: expected NAMESPACE/NAME",
}

// withoutName returns a problem without the name of its object.
func withoutName(p kinds.Problem) string {
	if _, reason, found := strings.Cut(p.Reason, "/shop/checkout.v2: "); found {
		p.Reason = reason
	}
	return p.String()
}

func TestAnInvalidRouteIsReportedAtTheLineOfItsField(t *testing.T) {
	for text, want := range invalidRoutes {
		if l := load(text); len(l.Errors) == 0 || !strings.HasPrefix(withoutName(l.Errors[0]), want) {
			t.Errorf("expected %q, found %q in:\n%s", want, l.Errors, text)
		}
	}
}

func TestAnOversizedRouteIsRefused(t *testing.T) {
	var headers strings.Builder
	for i := range 16 {
		fmt.Fprintf(&headers, "{name: h%d, value: %s},", i, strings.Repeat("x", 4096))
	}
	l := load(httpRouteWith("matches: [{headers: [" + headers.String() + "]}]"))
	if len(l.Errors) != 1 || l.Errors[0].Line != 7 || !strings.Contains(l.Errors[0].Reason, "divide its rules among several routes") {
		t.Errorf("expected the limit of a route at line 7, found %v", l.Errors)
	}
}

func TestSessionPersistenceIsIgnoredInTheFormsOfGatewayAPI16And17(t *testing.T) {
	for _, fields := range []string{
		"type: Cookie, sessionName: a, cookieConfig: {lifetimeType: Session}",
		"type: Cookie, cookie: {name: a, path: /, lifetimeType: Session}",
		"type: Header, header: {name: a}",
	} {
		l := load(httpRouteWith("sessionPersistence: {" + fields + "}"))
		if len(l.Errors) > 0 || !strings.Contains(fmt.Sprint(l.Warnings), "sessionPersistence: ignored") {
			t.Errorf("%s: found the errors %v and the warnings %v", fields, l.Errors, l.Warnings)
		}
	}
}

func TestSettingsWithoutEffectCauseWarnings(t *testing.T) {
	l := load(gatewayHeader("HTTPRoute") + `  parentRefs:
  - {name: ingress, kind: Other}
  - {group: "", kind: Service, name: checkout}
  hostnames: [shop.example]
  rules:
  - sessionPersistence: {sessionName: a}
    matches: [{headers: [{name: a, value: b}, {name: A, value: c}]}]
    filters: [{type: RequestMirror, requestMirror: {backendRef: {name: a}}}]
`)
	want := []string{
		"f:6: parentRefs[0]: ignored", "f:8: hostnames: ignored", "f:10: rules[0].sessionPersistence: ignored", "f:11: rules[0].matches[0].headers[1]: ignored",
		"f:12: rules[0].filters.requestMirror: ignored", "f:12: spec.rules[0].filters: gRPC clients do not support mirrors",
		"f:3: DNS, kube-proxy and TCP clients do not see requests, and ignore: path, header and method matches; mirrors",
		"f:10: rules[0].backendRefs: no backend has a weight", "f:10: rules: every rule has matches",
	}
	if len(l.Errors) > 0 || len(l.Warnings) != len(want) {
		t.Fatalf("expected %d warnings, found %v and the errors %v", len(want), l.Warnings, l.Errors)
	}
	for i, warning := range l.Warnings {
		if !strings.HasPrefix(withoutName(warning), want[i]) {
			t.Errorf("expected %q, found %q", want[i], warning)
		}
	}
	if l := load(httpRouteWith("backendRefs: [{name: a, weight: 9}, {name: b}]")); len(l.Objects) != 1 || len(l.Warnings) > 0 {
		t.Errorf("expected no warning for a plain split, found %v", l.Warnings)
	}
}

// FuzzLoadRoute checks that the agent accepts every route and grant that was loaded, and that the
// conversion back to the Gateway API loses nothing.
func FuzzLoadRoute(f *testing.F) {
	for _, text := range []string{fullHTTPRoute, fullGRPCRoute, fullGrant} {
		f.Add(text)
	}
	for text := range invalidRoutes {
		f.Add(text)
	}
	f.Fuzz(checkRoundTrip)
}

func TestAGatewayReadsAStoredRouteAsItReadsTheDocument(t *testing.T) {
	cors := withFilter("{type: CORS, cors: {allowOrigins: ['https://a.example']}}")
	for _, text := range []string{fullHTTPRoute, fullGRPCRoute, cors} {
		text = strings.Replace(text, "[{group: '', kind: Service, name: checkout}]", "[{name: public}]\n  hostnames: [shop.example]", 1)
		l := load(text)
		var stored traffic.Route
		if len(l.Objects) != 1 || json.Unmarshal(l.Objects[0].Spec, &stored) != nil {
			t.Fatalf("expected one route, found %v", l.Errors)
		}
		kind := traffic.Kind(l.Objects[0].Kind.Name)
		want := gatewayapi.HTTPRouteOfGateway("shop", new(gatewayapi.HTTPRouteSpec("shop", &stored)))
		if kind == traffic.GRPCRoute {
			want = gatewayapi.GRPCRouteOfGateway("shop", new(gatewayapi.GRPCRouteSpec("shop", &stored)))
		}
		if diff := cmp.Diff(want, gatewayapi.StoredRouteOfGateway(kind, &stored)); diff != "" || len(want.Rules) == 0 {
			t.Errorf("%d rules: %s", len(want.Rules), diff)
		}
	}
}
