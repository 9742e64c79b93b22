package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/kube/othermesh"
	"github.com/federator/federator/test/support/must"
)

func TestEveryPodOptsOutOfOtherMeshes(t *testing.T) {
	meshed := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
		Labels:      map[string]string{"istio-injection": "enabled", "istio.io/dataplane-mode": "ambient"},
		Annotations: map[string]string{"linkerd.io/inject": "enabled"},
	}}
	found := 0
	for _, file := range append(must.Get(filepath.Glob("clusters/components/*/*.yaml")), "clusters/base/statefulset.yaml") {
		for document := range strings.SplitSeq(string(must.Get(os.ReadFile(file))), "\n---\n") {
			var workload appsv1.Deployment // the other kinds have their selector and template in the same place
			if yaml.Unmarshal([]byte(document), &workload) != nil || len(workload.Spec.Template.Labels) == 0 {
				continue // it is no workload, or only a patch
			}
			found++
			if mesh := othermesh.Capturing(meshed, &corev1.Pod{ObjectMeta: workload.Spec.Template.ObjectMeta}); mesh != "" {
				t.Errorf("%s: expected %s", file, othermesh.OptOut(mesh))
			}
		}
	}
	if found < 5 {
		t.Errorf("expected at least 5 workloads, found %d", found)
	}
}
