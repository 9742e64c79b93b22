package kinds_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
)

const (
	routeHead   = "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\n"
	routeParent = `parentRefs: [{group: "", kind: Service, name: web}]`
	routeBody   = `metadata: {name: web, namespace: shop}, spec: {` + routeParent + `, rules: [{backendRefs: [{name: a, port: 80, weight: 1000000}]}]}`
)

// routeWithRules is the route shop/web. Its rules begin on line 6.
func routeWithRules(rules string) string {
	return routeHead + "metadata: {name: web, namespace: shop}\nspec:\n  " + routeParent + "\n  rules: " + rules + "\n"
}

func TestFilesAreReadAsKubectlReadsThem(t *testing.T) {
	plain := routeWithRules("[{backendRefs: [{name: a, port: 80, weight: 1000000}]}]")
	twoRules := routeWithRules("[{matches: [{method: GET}], backendRefs: [{name: a, port: 80}]}, {backendRefs: [{name: a, port: 80}]}]")
	const asJSON = `{"apiVersion": "federator.dev/v1alpha1", "kind": "DrillGate", "metadata": {"name": "%s"}, "spec": {"operators": ["a"]}}` + "\n"
	for name, test := range map[string]struct{ text, same string }{
		"a number from Helm": {strings.Replace(plain, "1000000", "1e+06", 1), plain},
		"an alias":           {routeWithRules("[{matches: [{method: GET}], backendRefs: &b [{name: a, port: 80}]}, {backendRefs: *b}]"), twoRules},
		"a merge key":        {routeWithRules("[{matches: [{method: GET}], <<: &b {backendRefs: [{name: a, port: 80}]}}, {<<: *b}]"), twoRules},
		"the list of a kind": {routeHead[:len(routeHead)-1] + "List\nmetadata: {resourceVersion: '1'}\nitems: [{" + routeBody + "}]", plain},
		"nested and empty lists": {
			"kind: List\nitems:\n- null\n- {kind: List, items: null}\n- kind: HTTPRouteList\n  items:\n" +
				"  - {apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, " + routeBody + "}",
			plain,
		},
		"what Helm and an API server add": {
			"---\n# Source: a.yaml\n---\n# Source: b.yaml\n" + strings.Replace(plain, "namespace: shop",
				"namespace: shop, creationTimestamp: null, labels: , managedFields: [{fieldsV1: {'f:spec': {.: {}}}}]", 1) + "status: {parents: null}\n...\n",
			plain,
		},
		"a stream of JSON": {fmt.Sprintf(asJSON+asJSON, "a", "b"), fmt.Sprintf(asJSON+"---\n"+asJSON, "a", "b")},
		"numbers and booleans in our kinds": {
			policy + "spec: {weights: [{place: a, weight: 1e+03}]}\n---\n" + service + "spec: {headless: yes, ports: [{port: 80.0}]}",
			policy + "spec: {weights: [{place: a, weight: 1000}]}\n---\n" + service + "spec: {headless: true, ports: [{port: 80}]}",
		},
		"anchors in a services file": {
			"x-defaults: &d {ports: [{port: 80}]}\nservices: [{name: a/b, <<: *d}, {<<: *d, name: a/c}]",
			"services: [{name: a/b, ports: [{port: 80}]}, {name: a/c, ports: [{port: 80}]}]",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(specs(t, test.same), specs(t, test.text)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestObjectsMayShareAnInlineCA(t *testing.T) {
	const item = "- {apiVersion: " + kinds.APIVersion + ", kind: StaticService, metadata: {name: %s, namespace: shop}, spec: %s}\n"
	l := load("kind: List\nitems:\n" + fmt.Sprintf(item, "a", "&s {ports: [{port: 80}], check: {https: {ca: [wrong]}}}") + fmt.Sprintf(item, "b", "*s"))
	if found := fmt.Sprint(l.Errors); strings.Count(found, "spec.check.ca: expected text, found a list") != 2 {
		t.Errorf("expected both objects to read the same field, found %s", found)
	}
}

func TestAnEmptyFieldDoesNotSilentlyTakeItsDefault(t *testing.T) {
	const backend = "backendRefs: [{name: a, port: 80}]"
	schedule := header("DrillSchedule", "name: s") + "spec: {at: ['10:00'], kind: evacuate, shape: {hold: 5m}, "
	for text, want := range map[string]string{
		routeWithRules("[{backendRefs: [{name: a, weight: }]}]"):                                    "mistakes [f:6: spec.rules[0].backendRefs[0].weight: expected",
		routeWithRules("[{backendRefs: [{name: a, weight: null}]}]"):                                "f:6: httproute/shop/web: spec.rules[0].backendRefs[0].weight is empty",
		routeWithRules("[{backendRefs: [{name: a, namespace: }]}]"):                                 "backendRefs[0].namespace is empty",
		routeWithRules("[{matches: , " + backend + "}]"):                                            "spec.rules[0].matches is empty",
		routeWithRules("[{matches: [{path: {value: }}], " + backend + "}]"):                         "matches[0].path.value is empty",
		routeWithRules("[{timeouts: {request: }, " + backend + "}]"):                                "timeouts.request is empty",
		strings.Replace(routeWithRules("[{"+backend+"}]"), "name: web}]", "name: web, port: }]", 1): "parentRefs[0].port is empty",
		header("MTLSPolicy", "name: a, namespace: b") + "spec: {ports: []}":                         "spec.ports is empty",
		policy + "spec: {failoverRegions: []}":                                                      "spec.failoverRegions is empty",
		policy + `spec: {service: ""}`:                                                              "spec.service is empty",
		schedule + `scope: {region: r, zone: ""}}`:                                                  "spec.scope.zone is empty",
		header("StaticService", `name: a, namespace: b, cluster: ""`) + "spec: {headless: true}":    "metadata.cluster is empty",

		routeWithRules(`[{matches: null, filters: [], backendRefs: [{group: "", name: a}]}]`): "mistakes [], warnings []",
		header("RegionTrust", "name: a") + "spec: {regions: []}":                              "mistakes [], warnings []",
		service + "spec: {ports: [{port: 80}], endpoints: [], check: {tcp: }}":                "mistakes [], warnings []",
	} {
		l := load(text)
		if found := fmt.Sprint("mistakes ", l.Errors, ", warnings ", l.Warnings); !strings.Contains(found, want) {
			t.Errorf("expected %q, found %s in:\n%s", want, found, text)
		}
	}
}

func TestTheDefaultNamespace(t *testing.T) {
	for text, want := range map[string]string{
		header("ResolutionPolicy", "name: a") + "spec: {}":                   "[resolutionpolicy/shop/a] []",
		header("ResolutionPolicy", "name: a, namespace: ") + "spec: {}":      "[resolutionpolicy/shop/a] []",
		header("ResolutionPolicy", "name: a, namespace: shop") + "spec: {}":  "[resolutionpolicy/shop/a] []",
		header("ResolutionPolicy", "name: default") + "spec: {}":             "[resolutionpolicy/default] []",
		header("ResolutionPolicy", "name: default") + "spec: {service: a}":   "[resolutionpolicy/shop/a] []",
		header("DrillGate", "name: a") + "spec: {operators: [a]}":            "[drillgate/a] []",
		header("ResolutionPolicy", "name: a, namespace: other") + "spec: {}": `is in the namespace "other", but --namespace is "shop"`,
		"services: [{name: other/a, headless: true}]":                        `is in the namespace "other", but --namespace is "shop"`,
	} {
		l := &kinds.Loader{Kinds: builtin.Kinds(), Namespace: "shop"}
		l.Load("f", []byte(text), nil)
		if found := fmt.Sprint(l.Objects, l.Errors); !strings.Contains(found, want) {
			t.Errorf("expected %q, found %s in:\n%s", want, found, text)
		}
	}
}

func TestOnlyObjectsForKubernetesAreSkipped(t *testing.T) {
	const grant = "apiVersion: gateway.networking.k8s.io/v1beta1\nkind: ReferenceGrant\n"
	for text, skipped := range map[string]bool{
		"apiVersion: v1\nkind: Service":                                 true,
		"apiVersion: apps/v1\nkind: Deployment":                         true,
		"apiVersion: argoproj.io/v1alpha1\nkind: Rollout":               true,
		"apiVersion: gateway.networking.k8s.io/v1\nkind: Gateway":       true,
		"apiVersion: federator.dev/v1alpha1\nkind: Drill":               true,
		routeHead + "spec: {parentRefs: [{name: ingress}]}":             true,
		grant + "spec: {from: [{kind: Gateway}], to: [{kind: Secret}]}": true,

		routeHead + "spec: {parentRefs: [{name: a}, {kind: Service, name: b}]}": false,
		routeHead + "spec: {parentRefs: [{kind: Servce, name: b}]}":             false,
		grant + "spec: {from: [{kind: HTTPRoute}], to: [{kind: Service}]}":      false,
		"apiVersion: federator.dev/v1alpha1\nkind: AccesPolicy":                 false,
		"apiVersion: federator.dev/v2\nkind: AccessPolicy":                      false,
		"apiVersion: federator.io/v1alpha1\nkind: AccessPolicy":                 false,
		"apiVersion: v1\nkind: AccessPolicy":                                    false,
		"apiVersion: gateway.networking.k8s.io/v1\nkind: HttpRoute":             false,
		"kind: Deployment": false,
	} {
		l := &kinds.Loader{Kinds: builtin.Kinds(), SkipOthers: true}
		l.Load("f", []byte(text), nil)
		if (l.Skipped == 1) != skipped || (len(l.Errors) == 0) != skipped {
			t.Errorf("expected skipped to be %v, found %v and the errors %v in:\n%s", skipped, l.SkippedKinds, l.Errors, text)
		}
		if len(load(text).Errors) == 0 {
			t.Errorf("expected a mistake without the option in:\n%s", text)
		}
	}
}

func TestAStaticServiceIsParsedOnlyOnce(t *testing.T) {
	text := service + "spec: {ports: [{port: 80}], misspelled: [" + strings.Repeat("{address: 10.0.0.1}, ", 1000) + "]}"
	parsing := testing.AllocsPerRun(1, func() { _ = yaml.Unmarshal([]byte(text), new(yaml.Node)) })
	if loading := testing.AllocsPerRun(1, func() { load(text) }); loading > 1.5*parsing {
		t.Errorf("parsing the file takes %.0f allocations, and refusing it %.0f", parsing, loading)
	}
}
