package objectsync

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/internal/kube/writelimit"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/kube"
)

func TestAResourceHasOneInformerInAllVersions(t *testing.T) {
	cluster, err := kube.New(&rest.Config{Host: "http://127.0.0.1:1"}) // no informer runs
	if err != nil {
		t.Fatal(err)
	}
	api := &ClusterAPI{Cluster: cluster}
	informer := func(version, resource string) cache.SharedIndexInformer {
		return api.NewInformer(schema.GroupVersionResource{Group: GatewayGroup, Version: version, Resource: resource})
	}
	if grants := informer("v1beta1", "referencegrants"); grants != informer("v1", "referencegrants") || grants == informer("v1", "httproutes") {
		t.Error("expected one informer for grants, and another for routes")
	}
}

func TestTheBacklogOfOneControllerDoesNotDelayTheStatusesOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewSimpleDynamicClient(runtime.NewScheme())
		client.PrependReactor("update", "*", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, nil })
		w := NewStatusWriter(client, slog.New(slog.DiscardHandler))
		update := &StatusUpdate{Object: &unstructured.Unstructured{Object: map[string]any{}}, Status: map[string]any{}}
		var busy, quiet atomic.Int32
		add := func(objects int, written *atomic.Int32) {
			source := &StatusSource{
				Limit:     writelimit.New(time.Second, 1, time.Millisecond, 1),
				Next:      func(traffic.Kind, traffic.Name) *StatusUpdate { return update },
				Attempted: func(context.Context, traffic.Kind, *StatusUpdate, error) { written.Add(1) },
			}
			for i := range objects {
				w.Add(source, traffic.HTTPRoute, traffic.Name{Namespace: "shop", Name: fmt.Sprint(i)})
			}
		}
		add(100, &busy)
		add(1, &quiet)
		go w.Run(t.Context())
		time.Sleep(2500 * time.Millisecond)
		if busy.Load() != 3 || quiet.Load() != 1 {
			t.Errorf("expected 3 updates of the busy controller and 1 of the other, found %d and %d", busy.Load(), quiet.Load())
		}
		time.Sleep(time.Hour)
		if busy.Load() != 100 {
			t.Errorf("expected each status to be written once, found %d updates", busy.Load())
		}
	})
}
