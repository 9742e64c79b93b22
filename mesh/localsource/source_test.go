package localsource

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	mcsfake "sigs.k8s.io/mcs-api/pkg/client/clientset/versioned/fake"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/mesh/localcatalog"
)

const injectedPod = `
metadata:
  namespace: shop
  name: web-0
  uid: first
  labels: {app: web, federator.dev/injected: "true"}
  annotations: {federator.dev/exclude-inbound-ports: "9090"}
spec:
  serviceAccountName: web
  initContainers:
  - {name: federator-agent}
  - {name: federator-proxy, restartPolicy: Always, ports: [{containerPort: 27443}]}
  - {name: migrate, ports: [{containerPort: 1}]}
  - {name: cache, restartPolicy: Always, ports: [{containerPort: 6379}]}
  containers: [{name: web, ports: [{name: web, containerPort: 8080}, {containerPort: 9090}, {containerPort: 53, protocol: UDP}]}]
status: {podIPs: [{ip: 10.0.0.1}]}`

func TestTheCatalogFollowsTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pod := parse[corev1.Pod](t, injectedPod)
		service := parse[corev1.Service](t, `
metadata: {namespace: shop, name: web}
spec: {clusterIPs: [10.96.0.1], selector: {app: web}, ports: [{port: 80, targetPort: web}]}`)
		slice := parse[discoveryv1.EndpointSlice](t, `
metadata: {namespace: shop, name: web-1, labels: {kubernetes.io/service-name: web}}
ports: [{port: 8080}]
endpoints: [{addresses: [10.0.0.1]}]`)
		client := fake.NewClientset(pod, service, slice, parse[networkingv1.ServiceCIDR](t, `{metadata: {name: a}, spec: {cidrs: [10.96.0.0/12]}}`))
		cluster := &kube.Cluster{Core: client}
		cluster.CoreInformers, _ = kube.Informers(client, mcsfake.NewSimpleClientset())
		config := localcatalog.Config{Region: "west", Cluster: "west-1", Federation: catalog.New("west", "west")}
		s, err := New(cluster, config, true, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cluster.CoreInformers.Shutdown()
		defer cancel()
		cluster.CoreInformers.Start(ctx.Done())
		running.Go(func() { _ = s.Run(ctx) })
		expect := func(want string, read func() any) {
			t.Helper()
			synctest.Wait()
			if got := fmt.Sprint(read()); got != want || err != nil {
				t.Fatalf("got %s, want %s (error %v)", got, want, err)
			}
		}
		expectDestination := func(address string, want sidecar.Destination) {
			t.Helper()
			synctest.Wait()
			if diff := cmp.Diff(want, s.Destination(netip.MustParseAddrPort(address), "shop")); diff != "" || err != nil {
				t.Fatalf("%s (error %v), -want +got:\n%s", address, err, diff)
			}
		}
		web := catalog.ServiceName{Namespace: "shop", Name: "web"}
		podName := sidecar.PodName{Namespace: "shop", Name: "web-0"}

		expect("false", func() any { return s.Ready() })
		s.SetObjects(localcatalog.Objects{})
		expect("[10.0.0.0/24 10.96.0.0/12]", func() any { return s.Ranges() })
		expect("[{6379 []} {8080 [{shop/web { TCP 80 }}]}]", func() any { return s.Pod("shop", "web-0").Ports })
		expectDestination("10.96.0.1:80", sidecar.Destination{Kind: sidecar.LocalService, Service: web, Port: 80})
		expectDestination("10.96.0.1:81", sidecar.Destination{Kind: sidecar.Direct, Service: web, Port: 81, NoSuchPort: true})
		expectDestination("10.0.0.1:8080", sidecar.Destination{Kind: sidecar.Direct, Pod: podName, Servers: []string{"shop/web"}})

		slice.Labels[discoveryv1.LabelServiceName] = "other"
		_, err = client.DiscoveryV1().EndpointSlices("shop").Update(ctx, slice, metav1.UpdateOptions{})
		expectDestination("10.96.0.1:80", sidecar.Destination{Kind: sidecar.Direct, Service: web, Port: 80, Servers: []string{"shop/-"}})

		pod.Status.Phase = corev1.PodSucceeded
		_, err = client.CoreV1().Pods("shop").UpdateStatus(ctx, pod, metav1.UpdateOptions{})
		expectDestination("10.0.0.1:8080", sidecar.Destination{Kind: sidecar.Outside})

		service.Spec = corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName}
		_, err = client.CoreV1().Services("shop").Update(ctx, service, metav1.UpdateOptions{})
		expect("<nil>", func() any { return s.Service(catalog.ServiceName{Namespace: "shop", Name: "web"}, "") })
	})
}

func TestWithoutSidecarsEndpointsNeedNoPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewClientset(
			parse[corev1.Service](t, `{metadata: {namespace: shop, name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}`),
			parse[discoveryv1.EndpointSlice](t, `
metadata: {namespace: shop, name: web-1, labels: {kubernetes.io/service-name: web, endpointslice.kubernetes.io/managed-by: `+sliceController+`}}
ports: [{port: 8080}]
endpoints: [{addresses: [10.0.0.1], targetRef: {uid: first}}]`))
		cluster := &kube.Cluster{Core: client}
		cluster.CoreInformers, _ = kube.Informers(client, mcsfake.NewSimpleClientset())
		config := localcatalog.Config{Region: "west", Cluster: "west-1", Federation: catalog.New("west", "west")}
		s, err := New(cluster, config, false, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		t.Cleanup(cluster.CoreInformers.Shutdown)
		cluster.CoreInformers.Start(t.Context().Done())
		running.Go(func() { _ = s.Run(t.Context()) })
		s.SetObjects(localcatalog.Objects{})
		synctest.Wait()
		if web := s.Service(catalog.ServiceName{Namespace: "shop", Name: "web"}, ""); len(web.Backends) == 0 || len(web.Backends[0].Set.Endpoints) != 1 {
			t.Errorf("got %+v, want one endpoint", web)
		}
		for _, a := range client.Actions() {
			if resource := a.GetResource().Resource; resource != "services" && resource != "endpointslices" {
				t.Errorf("the replica has no permission to %s %s", a.GetVerb(), resource)
			}
		}
	})
}
