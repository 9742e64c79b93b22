package podpatch

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/mesh/inject"
)

func TestThePrintedInjectionIsWhatTheWebhookDoes(t *testing.T) {
	pod := &corev1.Pod{}
	err := yaml.UnmarshalStrict([]byte(`spec: {initContainers: [{name: migrate}], containers: [{name: app,
  readinessProbe: {tcpSocket: {port: 80}}, livenessProbe: {httpGet: {port: 443, scheme: HTTPS, httpHeaders: [{name: A, value: b}]}}}]}`), pod)
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range []string{"1", "2"} { // the second patch updates the first
		want, err := inject.Pod(pod, inject.Settings{Image: "federator:" + release, Release: release, Capture: inject.CaptureInit})
		if err != nil {
			t.Fatal(err)
		}
		patch, err := templatePatch(pod, want)
		if err != nil {
			t.Fatal(err)
		}
		before, _ := json.Marshal(pod)
		printed, _ := json.Marshal(patch)
		after, err := strategicpatch.StrategicMergePatch(before, printed, corev1.Pod{})
		if err != nil || strings.Contains(string(printed), `"$`) {
			t.Fatalf("%v: %s", err, printed)
		}
		pod = &corev1.Pod{}
		if err := json.Unmarshal(after, pod); err != nil || !equality.Semantic.DeepEqual(want, pod) {
			t.Fatalf("%v (-want +got):\n%s", err, cmp.Diff(want, pod))
		}
	}
}
