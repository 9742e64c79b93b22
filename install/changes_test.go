package install

import (
	"encoding/json"
	"maps"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/federator/federator/kube/laptop"
)

const fiveManifests = `{apiVersion: v1, kind: ConfigMap, metadata: {name: unchanged, namespace: shop}, data: {a: "1"}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: busy, namespace: shop}, data: {a: "1"}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: modified, namespace: shop}, data: {a: "2"}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: new, namespace: shop}, data: {a: "1"}}
---
{apiVersion: monitoring.coreos.com/v1, kind: ServiceMonitor, metadata: {name: unknown-kind, namespace: shop}}
`

// The cluster has the ConfigMaps "unchanged", "busy" and "modified", each with a=1. The manifests set a=2 in "modified", and add
// the ConfigMap "new" and an object of an unknown kind. A controller writes to "busy" during the dry run, which must not be
// reported as a change.
func TestDryRunListsWhatChangesAndWritesNothing(t *testing.T) {
	existing := func(name string) runtime.Object {
		return &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "ConfigMap",
			"metadata": map[string]any{"name": name, "namespace": "shop", "resourceVersion": "7"},
			"data":     map[string]any{"a": "1", "somebody": "else"}}}
	}
	core := fake.NewClientset()
	core.Resources = []*metav1.APIResourceList{{
		GroupVersion: "v1",
		APIResources: []metav1.APIResource{{Name: "configmaps", Kind: "ConfigMap", Namespaced: true}},
	}}
	client := dynamicfake.NewSimpleDynamicClient(runtime.NewScheme(), existing("unchanged"), existing("busy"), existing("modified"))
	// Like an API server, respond to an apply with the existing object merged with the patch.
	client.PrependReactor("patch", "configmaps", func(a clienttesting.Action) (bool, runtime.Object, error) {
		patch := a.(clienttesting.PatchActionImpl)
		if !slices.Equal(patch.PatchOptions.DryRun, []string{metav1.DryRunAll}) {
			t.Errorf("%s was written", patch.Name)
		}
		var sent unstructured.Unstructured
		if err := json.Unmarshal(patch.Patch, &sent.Object); err != nil {
			return true, nil, err
		}
		result := existing(patch.Name).(*unstructured.Unstructured)
		if patch.Name == "busy" { // a controller has written to it since it was read
			result.SetAnnotations(map[string]string{"revision": "1"})
			result.SetResourceVersion("8")
			if err := client.Tracker().Update(patch.Resource, result, "shop"); err != nil {
				return true, nil, err
			}
		}
		maps.Copy(result.Object["data"].(map[string]any), sent.Object["data"].(map[string]any))
		result.SetResourceVersion("8")
		return true, result, nil
	})
	found, err := Changes(t.Context(), &laptop.Cluster{Context: "us-west", Core: core, Dynamic: client}, []byte(fiveManifests))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, o := range found {
		names = append(names, o.GetName())
	}
	if want := []string{"modified", "new", "unknown-kind"}; !slices.Equal(names, want) {
		t.Errorf("got the changes %q, want %q", names, want)
	}
}
