package link

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/federator/federator/internal/kube/installed"
)

// OpenShift normally rejects pods with a fixed user ID, so its manifests omit the ID. An installation that works keeps its form.
func TestOpenShiftIsDetectedUnlessPodsRunWithFixedIDs(t *testing.T) {
	replicas := func(user *int64, pods int32) []runtime.Object {
		set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "federator", Namespace: "fed"}}
		set.Spec.Template.Spec.SecurityContext = &corev1.PodSecurityContext{RunAsUser: user}
		set.Status.Replicas = pods
		return []runtime.Object{set}
	}
	for name, c := range map[string]struct {
		objects      []runtime.Object
		served, want bool // served: the cluster has OpenShift's security API
	}{
		"not OpenShift":                {served: false, want: false},
		"a new installation":           {served: true, want: true},
		"a fixed ID was rejected":      {objects: replicas(new(int64(65532)), 0), served: true, want: true},
		"a fixed ID was admitted":      {objects: replicas(new(int64(65532)), 3), served: true, want: false},
		"installed without a fixed ID": {objects: replicas(nil, 3), served: false, want: true},
	} {
		client := fake.NewSimpleClientset(c.objects...)
		if c.served {
			client.Resources = []*metav1.APIResourceList{{GroupVersion: "security.openshift.io/v1"}}
		}
		if got := installed.OpenShift(t.Context(), client, "fed"); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
