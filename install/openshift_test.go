package install

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/federator/federator/kube/installed"
)

// OpenShift normally rejects pods with a fixed user ID. installed.OpenShift decides whether the manifests omit that ID. An
// existing installation that has pods keeps its choice, whatever the cluster is.
func TestOpenShiftIsDetectedUnlessPodsRunWithFixedIDs(t *testing.T) {
	const noPods, threePods = 0, 3
	fixedID := new(int64(65532))
	statefulSet := func(user *int64, pods int32) []runtime.Object {
		set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "federator", Namespace: "fed"}}
		set.Spec.Template.Spec.SecurityContext = &corev1.PodSecurityContext{RunAsUser: user}
		set.Status.Replicas = pods
		return []runtime.Object{set}
	}
	for name, c := range map[string]struct {
		objects         []runtime.Object
		hasOpenShiftAPI bool
		want            bool
	}{
		"not OpenShift":                {hasOpenShiftAPI: false, want: false},
		"a new installation":           {hasOpenShiftAPI: true, want: true},
		"a fixed ID was rejected":      {objects: statefulSet(fixedID, noPods), hasOpenShiftAPI: true, want: true},
		"a fixed ID was admitted":      {objects: statefulSet(fixedID, threePods), hasOpenShiftAPI: true, want: false},
		"installed without a fixed ID": {objects: statefulSet(nil, threePods), hasOpenShiftAPI: false, want: true},
	} {
		client := fake.NewSimpleClientset(c.objects...)
		if c.hasOpenShiftAPI {
			client.Resources = []*metav1.APIResourceList{{GroupVersion: "security.openshift.io/v1"}}
		}
		if got := installed.OpenShift(t.Context(), client, "fed"); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
