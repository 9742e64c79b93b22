package install

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/federator/federator/install/components"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/mesh/inject"
)

func TestEgressKeepsOnlyAChosenImage(t *testing.T) {
	for installed, want := range map[string]string{
		inject.DefaultEnvoyImage:              "",
		"envoyproxy/envoy:distroless-v1.40.0": "",
		"mirror.example/envoy:1":              "mirror.example/envoy:1",
	} {
		replicas := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "federator"}}
		replicas.Spec.Template.Spec.Containers = []corev1.Container{{Env: []corev1.EnvVar{{Name: gateway.EnabledVariable, Value: "true"}}}}
		envoys := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: gateway.Account}}
		envoys.Spec.Template.Spec.Containers = []corev1.Container{{Name: "envoy", Image: installed}}
		got, err := components.Egress(t.Context(), fake.NewSimpleClientset(replicas, envoys), "ns")
		if err != nil || !got.Enabled || got.EnvoyImage != want {
			t.Errorf("%s: got %+v and the error %v, want the image %q", installed, got, err, want)
		}
	}
}
