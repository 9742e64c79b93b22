package objectsync

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/replica/v1alpha1"
	"github.com/federator/federator/test/support/crdfields"
)

func convertSpec(k *kind, spec any) *item {
	c := converter{
		cluster:  "west",
		local:    true,
		exportOf: func(catalog.ServiceName) exportState { return exportState{exported: true, optedIn: true} },
		prepareMTLS: func(catalog.ObjectKey, catalog.ServiceName, access.MTLS) access.StoredMTLS {
			return access.StoredMTLS{}
		},
	}
	object := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	object.SetName("web")
	if k.name != "FederationPolicy" && k.name != "EgressGateway" {
		object.SetNamespace("shop")
	}
	return c.convert(k, object)
}

// complaints returns what the reader of one of federator's kinds says about a spec.
func complaints(t *testing.T, name string, spec any) string {
	text, _ := yaml.Marshal(spec)
	data, _ := yaml.YAMLToJSON(text)
	switch name {
	case v1alpha1.KindDrill:
		drills := newDrillState()
		drills.decode([]*unstructured.Unstructured{{Object: map[string]any{"spec": spec}}})
		return fmt.Sprint(drills.refusals[""])
	case string(edgepolicy.Kind):
		return edgepolicy.Decode(traffic.Origin{}, data).Invalid
	case "Rollout":
		object := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
		return new(Syncer).startRollout(t.Context(), object, "").Message
	}
	kinds := localKinds(storedKinds(), true)
	i := slices.IndexFunc(kinds, func(k *kind) bool { return k.Name == name })
	if i < 0 {
		t.Fatalf("the test does not know the reader of %s", name)
	}
	switch it := convertSpec(kinds[i], spec); {
	case it.problem != nil:
		return it.problem.message
	case it.local.access != nil:
		return it.local.access.Invalid
	case it.local.egress != nil:
		_, verdicts := egress.Combine([]*egress.Object{it.local.egress})
		return verdicts[0].Message
	case it.local.external != nil:
		return reflect.ValueOf(*it.local.external).FieldByName("invalid").String()
	}
	return ""
}

// TestFutureFieldOfOwnKinds adds a field to each object in each of federator's CRDs, as the CRD of a later release would.
func TestFutureFieldOfOwnKinds(t *testing.T) {
	for name, schema := range crdfields.Read(t, os.DirFS("../../deploy/clusters/crds"), "federator.dev_*.yaml") {
		for _, field := range schema.Fields() {
			if !field.IsFuture() {
				continue
			}
			if got := complaints(t, name, field.Set(nil, "x")); !strings.Contains(got, crdfields.Future) {
				t.Errorf("%s.%s is not refused by name: %q", name, field, got)
			}
		}
	}
}

// TestEveryFieldOfServiceRoutes is like the test of package kubefeed, for routes whose parent is a Service. Each field must change
// the stored route, or cause an error or a warning.
func TestEveryFieldOfServiceRoutes(t *testing.T) {
	schemas := crdfields.GatewayAPI(t)
	var fixtures []struct {
		Kind string
		Spec map[string]any
	}
	text, err := os.ReadFile("../../ingress/kubefeed/testdata/everyfield.yaml")
	if err == nil {
		err = yaml.Unmarshal(text, &fixtures)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range fixtures {
		i := slices.IndexFunc(storedKinds(), func(k *kind) bool { return k.Name == f.Kind && k.isRoute() })
		if i < 0 {
			continue
		}
		k, spec := storedKinds()[i], forService(f.Spec)
		valid := convertSpec(k, spec)
		if valid.spec == nil {
			t.Fatalf("the %s is not valid: %+v", f.Kind, valid.problem)
		}
		for _, field := range schemas[f.Kind].Fields() {
			noticed := slices.ContainsFunc(field.Values(), func(value any) bool {
				got := convertSpec(k, field.Set(spec, value))
				if field.IsFuture() && !strings.Contains(field.String(), "sessionPersistence") {
					return got.problem != nil
				}
				return !reflect.DeepEqual(got.spec, valid.spec) || !slices.Equal(got.warnings, valid.warnings)
			})
			if !noticed {
				t.Errorf("%s.%s has no effect, and the status does not say so", f.Kind, field)
			}
		}
	}
}

// forService makes a Service the parent of a route, and removes what only Gateways support.
func forService(spec map[string]any) map[string]any {
	spec["parentRefs"] = []any{map[string]any{"group": "", "kind": "Service", "name": "web"}}
	delete(spec, "hostnames")
	for _, rule := range spec["rules"].([]any) {
		rule := rule.(map[string]any)
		rule["filters"] = slices.DeleteFunc(rule["filters"].([]any), func(filter any) bool {
			kind := filter.(map[string]any)["type"]
			return kind == "CORS" || kind == "ExternalAuth"
		})
	}
	return spec
}
