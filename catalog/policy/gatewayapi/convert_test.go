package gatewayapi

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	gateway "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog/policy/traffic"
)

// Package kinds tests the conversion of every field, through whole documents.

func TestEachParentIsConvertedRefusedOrLeftToOtherControllers(t *testing.T) {
	var spec gateway.HTTPRouteSpec
	if err := yaml.UnmarshalStrict([]byte(`parentRefs:
- {name: ingress}
- {group: core, kind: Service, name: checkout, sectionName: http}
- {group: "", kind: Service, name: checkout, namespace: other}
- {group: multicluster.x-k8s.io, kind: ServiceImport, name: cart, port: 80}
- {group: serving.knative.dev, kind: Service, name: checkout}
`), &spec); err != nil {
		t.Fatal(err)
	}
	r := HTTPRoute("shop", &spec)
	if !slices.Equal(r.ParentRefs, []int{1, 3}) || !slices.Equal(r.Foreign, []int{0, 4}) || len(r.Refused) != 1 || r.Refused[0].Index != 2 || len(r.Errors) > 0 {
		t.Fatalf("found %+v", r)
	}
	if p := r.Route.Parents; p[0].PortName != "http" || p[0].Import || p[1].Port != 80 || !p[1].Import || len(r.Route.Rules) != 1 {
		t.Errorf("expected both parents and the default rule, found %+v", r.Route)
	}
	if HasServiceParent(spec.ParentRefs[:1]) || !HasServiceParent(spec.ParentRefs[2:3]) {
		t.Error("expected a Service to count as a parent even if it is refused, and a Gateway not to")
	}
}

// FuzzHTTPRoute checks that a valid route survives the conversion back, and can be evaluated.
func FuzzHTTPRoute(f *testing.F) {
	f.Add(`{"matches":[{"path":{"value":"/a/"},"headers":[{"name":"A","value":"b.*","type":"RegularExpression"}]}],"backendRefs":[{"name":"b","weight":2}]}`)
	f.Add(`{"filters":[{"type":"URLRewrite","urlRewrite":{"path":{"type":"ReplacePrefixMatch","replacePrefixMatch":"/b"}}}],"timeouts":{"request":"1m1ms"}}`)
	f.Add(`{"filters":[{"type":"RequestMirror","requestMirror":{"backendRef":{"name":"b"},"fraction":{"numerator":1}}}],"retry":{"codes":[500],"backoff":"0s"}}`)
	f.Add(`{"retry":{"codes":[]}}`)
	f.Fuzz(func(t *testing.T, rule string) {
		var spec gateway.HTTPRouteSpec
		if json.Unmarshal([]byte(`{"parentRefs":[{"group":"","kind":"Service","name":"a"}],"rules":[`+rule+`]}`), &spec) != nil {
			return
		}
		first := HTTPRoute("shop", &spec)
		if len(first.Errors) > 0 || len(first.ParentRefs) == 0 {
			return
		}
		again := HTTPRoute("shop", new(HTTPRouteSpec("shop", &first.Route)))
		if len(again.Errors) > 0 || len(again.Warnings) > len(first.Route.Ignored()) || !reflect.DeepEqual(first.Route, again.Route) {
			t.Fatalf("expected %+v, found %+v", first.Route, again)
		}
		for _, match := range first.Route.Rules[0].Matches {
			match.Evaluate(&traffic.Request{Path: "/a?b=c"})
		}
	})
}
