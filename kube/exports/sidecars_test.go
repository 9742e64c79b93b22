package exports

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/catalog"
)

// publishedSet stands for the federation, and has one set.
type publishedSet struct{ set *catalog.EndpointSet }

func (p publishedSet) PublishedOf(catalog.ServiceName) *catalog.EndpointSet { return p.set }

// An endpoint is marked with its pod's service account if the pod has a sidecar that captures the endpoint's ports. Here each
// pod's UID and service account equal its name.
func TestEndpointsAreMarkedWithTheSidecarsOfTheirPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src, start := newSourceFixture(t, func(o *Options) {
			o.Published = publishedSet{&catalog.EndpointSet{Endpoints: []catalog.Endpoint{{ID: "unknown", Sidecar: "before"}}}}

			// The function reports whether a pod has a sidecar, and which ports it does not capture.
			o.Sidecars = sidecarsBy(func(pod *corev1.Pod) (bool, []uint16) {
				excluded := map[string][]uint16{"excluding": {8080}, "late": {9090}}
				return pod.Name != "plain", excluded[pod.Name]
			})
		})
		succeeded := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		createPod := func(namespace, name, address string) {
			succeeded(src.cluster.Core.CoreV1().Pods(namespace).Create(t.Context(), &corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID(name)},
				Spec:       corev1.PodSpec{ServiceAccountName: name},
				Status:     corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: address}}},
			}, metav1.CreateOptions{}))
		}

		// expect compares the marks of the endpoints in the newest update.
		expect := func(want []string) {
			t.Helper()
			time.Sleep(time.Second)
			synctest.Wait()
			var accounts []string
			for len(src.updates) > 0 {
				accounts = nil
				for _, e := range (<-src.updates).Sets[0].Endpoints {
					accounts = append(accounts, e.Sidecar)
				}
			}
			if diff := cmp.Diff(want, accounts); diff != "" {
				t.Errorf("sidecar of each endpoint (-want +got):\n%s", diff)
			}
		}
		createPod("shop", "plain", "10.0.0.1")
		createPod("shop", "excluding", "10.0.0.2")
		createPod("other", "foreign", "10.0.0.3")
		createPod("shop", "manual", "10.0.0.4")
		slice := testSlice("web-1", "web", podEndpoint("plain", "10.0.0.1"), podEndpoint("excluding", "10.0.0.2"),
			podEndpoint("foreign", "10.0.0.3"),
			podEndpoint("", "10.0.0.4"), podEndpoint("unknown", "10.0.0.5"), podEndpoint("late", "10.0.0.6"))
		succeeded(src.cluster.Core.DiscoveryV1().EndpointSlices("shop").Create(t.Context(), slice, metav1.CreateOptions{}))
		succeeded(src.cluster.Core.CoreV1().Services("shop").Create(t.Context(), testService("web"), metav1.CreateOptions{}))
		succeeded(src.custom.MulticlusterV1beta1().ServiceExports("shop").Create(t.Context(), testExport("web"), metav1.CreateOptions{}))
		start()
		// In the slice's order: plain has no sidecar, excluding does not capture the endpoint's port 8080, and foreign is in another
		// namespace. manual is found by its address. unknown has no pod and keeps its published mark. late has no pod yet.
		expect([]string{"", "", "", "manual", "before", ""})
		createPod("shop", "late", "10.0.0.6")
		expect([]string{"", "", "", "manual", "before", "late"})
	})
}

type sidecarsBy func(*corev1.Pod) (bool, []uint16)

func (f sidecarsBy) Of(pod *corev1.Pod) (bool, []uint16) { return f(pod) }
