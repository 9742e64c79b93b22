package kinds_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestLikelyMistakesCauseWarnings(t *testing.T) {
	accessPolicy := header("AccessPolicy", "name: a, namespace: shop") + "spec:\n  deny:\n"
	for text, want := range map[string]string{
		httpRouteWith("backendRefs: [{name: a, weight: 0}]"):                         "rules[0].backendRefs: no backend has a weight above 0",
		httpRouteWith("matches: [{method: GET}]", "backendRefs: [{name: a}]"):        "rules: every rule has matches",
		httpRouteWith("matches: [{path: {value: /api/*}}]"):                          `use the type PathPrefix with the value "/api/"`,
		httpRouteWith("matches: [{path: {type: Exact, value: /a/*/b}}]"):             "use the type RegularExpression",
		accessPolicy + "  - methods: [GET]\n  - methods: [DELTE]\n":                  "f:7: accesspolicy/shop/a: deny[1].methods: DELTE is not a standard",
		accessPolicy + "  - methods: [DELETE, PROPFIND]\n":                           "[]",
		httpRouteWith("matches: [{path: {value: /}}]", "backendRefs: [{name: a}]"):   "[]",
		httpRouteWith("backendRefs: [{name: a, weight: 0}, {name: b, weight: 100}]"): "[]",
	} {
		if l := load(text); len(l.Errors) > 0 || !strings.Contains(fmt.Sprint(l.Warnings), want) {
			t.Errorf("expected the warning %q, found %v and the errors %v in:\n%s", want, l.Warnings, l.Errors, text)
		}
	}
}

func TestObjectsOfIstioAreRefusedWithTheirReplacement(t *testing.T) {
	annotated := func(value string) string {
		return header("AccessPolicy", "name: a, namespace: shop, annotations: {istio.io/dry-run: '"+value+"'}")
	}
	for text, want := range map[string]string{
		"kind: VirtualService\n":                                        "write an HTTPRoute or a GRPCRoute instead, or run",
		"kind: PeerAuthentication\n":                                    "write an MTLSPolicy",
		"kind: RequestAuthentication\n":                                 "write an EdgePolicy",
		"kind: HttpRoute\n":                                             "did you mean HTTPRoute?",
		"kind: TraficPolicy\n":                                          "did you mean TrafficPolicy?",
		"kind: AccessPolciy\n":                                          "did you mean AccessPolicy?",
		"kind: UDPRoute\n":                                              "use kubectl apply for Kubernetes objects",
		annotated("true") + "spec: {defaultDeny: true}\n":               `set "dryRun: true"`,
		annotated("true") + "spec: {defaultDeny: true, dryRun: true}\n": "[]",
		annotated("false") + "spec: {defaultDeny: true}\n":              "[]",
	} {
		if found := fmt.Sprint(load(text).Errors); !strings.Contains(found, want) {
			t.Errorf("expected %q, found %s in:\n%s", want, found, text)
		}
	}
}

func TestAPolicyDoesNotOpenWhenItsLastEntryIsCommentedOut(t *testing.T) {
	egress, access := header("EgressPolicy", "name: a, namespace: shop"), header("AccessPolicy", "name: a, namespace: shop")
	for text, want := range map[string]string{
		egress + "spec:\n  allow:\n  # - networks: [10.0.0.0/8]\n":              "spec.allow is empty, so the policy would allow everything",
		egress + "spec:\n  allow: null\n  dryRun: true\n":                       "spec.allow is empty",
		egress + "spec:\n  defaultDeny: # true\n":                               "spec.defaultDeny is empty",
		egress + "spec:\n  # defaultDeny: true\n":                               "spec",
		egress + "spec:\n  allow:\n  - networks: [10.0.0.0/8]\n    ports:\n":    "spec.allow[0].ports is empty",
		egress + "spec:\n  defaultDeny: true\n  allow:\n":                       "[]",
		egress + "spec:\n  allow:\n  - {networks: [10.0.0.0/8], ports: null}\n": "[]",
		access + "spec:\n  allow:\n  # - callers: [shop/web]\n":                 "spec.allow",
		access + "spec:\n  allow:\n  - methods: [GET]\n    callers:\n":          "callers",
	} {
		if found := fmt.Sprint(load(text).Errors); !strings.Contains(found, want) {
			t.Errorf("expected %q, found %s in:\n%s", want, found, text)
		}
	}
}

func TestPolicyWarnsOfItsUnusedName(t *testing.T) {
	for name, want := range map[string]int{"p7": 1, "s7": 0} {
		l := load(header("ResolutionPolicy", "namespace: bulk, name: "+name) + "spec: {service: s7}")
		const warning = "resolutionpolicy/bulk/s7: the policy is named after spec.service"
		if len(l.Errors) > 0 || strings.Count(fmt.Sprint(l.Warnings), warning) != want {
			t.Errorf("%s: expected %d warnings, found %v and the errors %v", name, want, l.Warnings, l.Errors)
		}
	}
}
