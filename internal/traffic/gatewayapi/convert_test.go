package gatewayapi

import (
	"slices"
	"testing"

	gateway "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"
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
