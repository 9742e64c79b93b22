package kube

import (
	"sync"
	"testing"
	"testing/synctest"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	dynamicfake "k8s.io/client-go/dynamic/fake"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

func TestHasIPTargetsFollowsTargetGroupBindings(t *testing.T) {
	web := catalog.ServiceName{Namespace: "shop", Name: "web"}
	lists := map[schema.GroupVersionResource]string{}
	for _, kind := range targetGroupKinds() {
		lists[kind] = "TargetGroupBindingList"
	}
	for i, kind := range targetGroupKinds() {
		synctest.Test(t, func(t *testing.T) {
			client := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), lists)
			c := &Cluster{listWatcher: client, monitor: newAPIMonitor(nil)}
			changed := make(chan catalog.ServiceName, 4)
			must.OK(t, c.WatchTargetGroups(func(name catalog.ServiceName) { changed <- name }))
			done := make(chan struct{})
			var running sync.WaitGroup
			defer running.Wait()
			defer close(done)
			running.Go(func() { c.targetGroups[i].Run(done) })
			synctest.Wait()

			bindings := client.Resource(kind).Namespace("shop")
			for _, targetType := range []string{"instance", "ip"} {
				must.Get(bindings.Create(t.Context(), &unstructured.Unstructured{Object: map[string]any{
					"metadata": map[string]any{"namespace": "shop", "name": targetType},
					"spec":     map[string]any{"targetType": targetType, "serviceRef": map[string]any{"name": "web"}},
				}}, metav1.CreateOptions{}))
				synctest.Wait()
				if got := c.HasIPTargets(web); got != (targetType == "ip") {
					t.Errorf("%s, with the type %s: got %t", kind.Group, targetType, got)
				}
			}
			must.OK(t, bindings.Delete(t.Context(), "ip", metav1.DeleteOptions{}))
			synctest.Wait()
			if c.HasIPTargets(web) || len(changed) != 2 || <-changed != web {
				t.Errorf("%s: expected a change for the binding, and one for its deletion", kind.Group)
			}
		})
	}
}
