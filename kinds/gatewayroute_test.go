package kinds_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/catalog/raftprotocol"
)

const externalAuthFilter = "{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: sso, namespace: login, port: 4180}, " +
	"http: {path: /a, allowedHeaders: [Cookie], allowedResponseHeaders: [X-User]}, forwardBody: {maxSize: 9}}}"

func onGateway(route string) string {
	return strings.Replace(route, "[{group: '', kind: Service, name: checkout}]", "[{name: public}]", 1)
}

func TestOnlyGatewaysAcceptWhatIngress2gatewayWritesAndExternalAuth(t *testing.T) {
	for _, route := range []string{
		withFilter(externalAuthFilter),
		withFilter("{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: Host, value: 'a.shop:80'}]}}"),
		httpRouteWith("matches: [{path: {type: RegularExpression, value: '(?i)/a.*'}}]"),
	} {
		l := load(onGateway(route))
		if len(l.Objects) != 1 {
			t.Fatalf("expected one route, found %v", l.Errors)
		}
		if found := kindindex.GatewayReferences("httproute", l.Objects[0].Spec); found != 17 {
			t.Errorf("%s: expected protocol 17, found %d", route, found)
		}
		checkRoundTrip(t, onGateway(route))
		for _, refused := range []string{route, strings.Replace(route, "parentRefs: [", "parentRefs: [{name: public}, ", 1)} {
			if len(load(refused).Errors) == 0 {
				t.Errorf("expected a mistake in %s", refused)
			}
		}
	}
}

func TestAnEmptyListOfResponseHeadersCausesAWarning(t *testing.T) {
	l := load(onGateway(withFilter("{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: sso}, http: {}}}")))
	if !strings.Contains(fmt.Sprint(l.Warnings), "without http.allowedResponseHeaders") {
		t.Errorf("expected the warning, found %v and the errors %v", l.Warnings, l.Errors)
	}
}

func TestAnEarlierReleaseFailsARuleWithExternalAuth(t *testing.T) {
	// These are the fields of a rule in release 0.4.0.
	var earlier struct {
		Rules []struct {
			Matches []traffic.Match `json:"matches"`
			traffic.Action
		}
	}
	l := load(onGateway(withFilter(externalAuthFilter)))
	if err := json.Unmarshal(l.Objects[0].Spec, &earlier); err != nil {
		t.Fatal(err)
	}
	// Its gateways convert a stored route back to the Gateway API.
	spec := gatewayapi.HTTPRouteSpec("shop", &traffic.Route{Rules: []traffic.RouteRule{{Action: earlier.Rules[0].Action}}})
	if route := gatewayapi.HTTPRouteOfGateway("shop", &spec); len(route.Rules[0].Errors) == 0 {
		t.Errorf("it would serve the rule without its filter: %s", l.Objects[0].Spec)
	}
}

func TestTheSectionsThatCameWithExternalAuthRequireTheirProtocol(t *testing.T) {
	for spec, want := range map[string]int{
		`{"externalAuth":{"protocol":"HTTP"}}`:                  17,
		`{"grpcWeb":{}}`:                                        17,
		`{"forwardingHeaders":{}}`:                              17,
		`{"preserve":{}}`:                                       17,
		`{"loadBalancer":{"trustedNetworks":["::1"]}}`:          17,
		`{"externalProcessor":{}}`:                              19,
		`{"exempt":["externalAuth","externalProcessor"]}`:       19,
		`{"rewrite":{}}`:                                        19,
		`{"upgrades":["derp"]}`:                                 19,
		`{"routesMay":{"upgrades":["derp"]}}`:                   19,
		`{"jwt":{"optional":true}}`:                             19,
		`{"externalAuth":{"beforeJWT":true}}`:                   19,
		`{"externalAuth":{"http":{"overrideHeaders":["a"]}}}`:   19,
		`{"exempt":["externalAuth"]}`:                           17,
		`{"routesMay":{"exempt":["grpcWeb"]}}`:                  17,
		`{"apiKeys":{"sources":[{"digests":{"preserve":""}}]}}`: raftprotocol.Ingress,
	} {
		if found := catalog.ObjectKind("edgepolicy").ProtocolFor([]byte(spec)); found != want {
			t.Errorf("%s: expected protocol %d, found %d", spec, want, found)
		}
	}
	if found := kindindex.GatewayReferences("referencegrant", []byte(`{"from":[{"kind":"EdgePolicy"}]}`)); found != 17 {
		t.Errorf("expected protocol 17 for a grant to edge policies, found %d", found)
	}
}
