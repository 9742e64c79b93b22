package localsource

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/federation/feature"
)

func TestOnlyARecentKillOfASidecarForMemoryIsReported(t *testing.T) {
	now := time.Now()
	pods := cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{withKill: indexKill})
	for _, c := range []struct {
		pod, container, reason string
		age                    time.Duration
	}{
		{"killed", "federator-proxy", "OOMKilled", time.Minute},
		{"long-ago", "federator-proxy", "OOMKilled", 2 * time.Hour},
		{"crashed", "federator-proxy", "Error", time.Minute},
		{"other", "migrate", "OOMKilled", time.Minute},
	} {
		status := corev1.ContainerStatus{Name: c.container}
		ended := metav1.NewTime(now.Add(-c.age))
		status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{Reason: c.reason, FinishedAt: ended}
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: c.pod}}
		pod.Spec.ServiceAccountName = "web"
		pod.Status.InitContainerStatuses = []corev1.ContainerStatus{status}
		if err := pods.Add(pod); err != nil {
			t.Fatal(err)
		}
	}
	found := feature.Visible(kills{pods}.Examine(&feature.Facts{TrustDomain: "acme.example"}), now)
	if len(found) != 1 || found[0].Subject != "container federator-proxy of pod shop/killed" ||
		found[0].Objects[0] != "workload/shop/web" {
		t.Errorf("found %+v", found)
	}
}
