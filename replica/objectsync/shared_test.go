package objectsync

import (
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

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
