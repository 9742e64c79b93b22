package othermesh

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/test/support/must"
)

func TestCapturing(t *testing.T) {
	for _, c := range []struct{ namespace, pod, want string }{
		{"", "", ""},
		{"labels: {istio-injection: enabled}", "", Istio},
		{"labels: {istio.io/rev: canary}", "", Istio},
		{"labels: {istio.io/rev: canary, istio-injection: disabled}", "", ""},
		{"labels: {istio-injection: enabled}", "metadata: {labels: {sidecar.istio.io/inject: 'false'}}", ""},
		{"labels: {istio-injection: enabled}", "metadata: {annotations: {sidecar.istio.io/inject: 'false'}}", ""},
		{"", "metadata: {labels: {sidecar.istio.io/inject: 'true'}}", Istio},
		{"", "spec: {initContainers: [{name: istio-proxy}]}", Istio},
		{"labels: {istio.io/dataplane-mode: ambient}", "", Istio},
		{"labels: {istio.io/dataplane-mode: ambient}", "metadata: {labels: {istio.io/dataplane-mode: none}}", ""},
		{"annotations: {linkerd.io/inject: enabled}", "", Linkerd},
		{"annotations: {linkerd.io/inject: enabled}", "metadata: {annotations: {linkerd.io/inject: disabled}}", ""},
		{"", "spec: {containers: [{name: linkerd-proxy}]}", Linkerd},
	} {
		var namespace corev1.Namespace
		var pod corev1.Pod
		must.OK(t, yaml.UnmarshalStrict([]byte(c.namespace), &namespace.ObjectMeta))
		must.OK(t, yaml.UnmarshalStrict([]byte(c.pod), &pod))
		if got := Capturing(&namespace, &pod); got != c.want {
			t.Errorf("namespace {%s}, pod {%s}: got %q, want %q", c.namespace, c.pod, got, c.want)
		}
	}
}
