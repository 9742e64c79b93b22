package inject

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"pgregory.net/rapid"
	"sigs.k8s.io/yaml"
)

const (
	burstablePod  = "spec: {containers: [{resources: {requests: {cpu: 200m, memory: 256Mi}, limits: {cpu: 400m, memory: 256Mi}}}]}"
	guaranteedPod = "spec: {containers: [{resources: {limits: {cpu: 100m, memory: 128Mi}}}]}"
)

func describeResources(c corev1.Container) string {
	r := c.Resources
	return fmt.Sprintf("%s/%s %s/%s", r.Requests.Cpu(), r.Limits.Cpu(), r.Requests.Memory(), r.Limits.Memory())
}

func TestDefaultResourcesFollowTheInstallationAndTheNamespace(t *testing.T) {
	const installed = "installation: {proxy: {cpu: 50m, cpuLimit: 300m}}"
	for _, test := range []struct{ sizing, pod, want string }{
		{"limits: [{type: Container, max: {cpu: 500m, memory: 256Mi}}]", burstablePod, "100m/500m 64Mi/256Mi"},
		{"limits: [{type: Container, max: {cpu: 100m, memory: 128Mi}}]", guaranteedPod, "100m/100m 128Mi/128Mi"},
		{"limits: [{type: Container, min: {cpu: 100m, memory: 1Gi}}]", burstablePod, "100m/1 1Gi/1Gi"},
		{"limits: [{type: Container, maxLimitRequestRatio: {cpu: 2, memory: 4}}]", burstablePod, "125m/250m 64Mi/256Mi"},
		{"limits: [{type: Container, max: {cpu: 2}}, {type: Container, max: {cpu: 600m}}]", burstablePod, "100m/600m 64Mi/512Mi"},
		{"limits: [{type: Pod, max: {cpu: 800m}}]", burstablePod, "100m/300m 64Mi/512Mi"},
		{"limits: [{type: Container, max: {memory: 8Mi}}]", burstablePod, "100m/1 64Mi/64Mi"},
		{"limits: [{type: Container, max: {cpu: 1E}}, {type: PersistentVolumeClaim, max: {cpu: 1m}}]", burstablePod, "100m/1 64Mi/512Mi"},
		{
			"limits: [{type: Container, maxLimitRequestRatio: {cpu: 4}}]",
			"metadata: {annotations: {federator.dev/proxy-cpu-limit: '2'}}\n" + burstablePod, "500m/2 64Mi/512Mi",
		},
		{installed, burstablePod, "50m/300m 64Mi/512Mi"},
		{installed, guaranteedPod, "300m/300m 256Mi/256Mi"},
		{installed, "spec: {containers: [{}]}", "0/0 0/0"},
		{installed + ", namespace: {federator.dev/proxy-cpu-limit: 20m, federator.dev/proxy-memory: 1Gi}", burstablePod, "20m/20m 1Gi/1Gi"},
		{
			installed + ", namespace: {federator.dev/proxy-cpu: 20m}",
			"metadata: {annotations: {federator.dev/proxy-cpu: 70m}}\n" + burstablePod, "70m/70m 64Mi/512Mi",
		},
	} {
		s := testSettings()
		if err := yaml.UnmarshalStrict([]byte("{"+test.sizing+"}"), &s.Sizing); err != nil {
			t.Fatal(err)
		}
		if found := describeResources(initContainer(injected(t, parsePod(t, test.pod), s), ProxyContainer)); found != test.want {
			t.Errorf("%s, %s: expected %s, found %s", test.sizing, test.pod, test.want, found)
		}
	}
}

func TestInvalidDefaultResourcesAreRefused(t *testing.T) {
	s := testSettings()
	s.Sizing.Namespace = map[string]string{"federator.dev/agent-memory": "lots"}
	if _, err := Pod(parsePod(t, burstablePod), s); err == nil || !strings.Contains(err.Error(), "the namespace's annotation") {
		t.Errorf("expected an error that names the namespace, found %v", err)
	}
	err := Options{Resources: Resources{Proxy: Amounts{CPU: "2", CPULimit: "1"}}}.Validate()
	if err == nil || !strings.Contains(err.Error(), "kubernetes.sidecars.resources") {
		t.Errorf("expected an error that names the setting, found %v", err)
	}
}

func TestTheNamespacesDefaultsForOtherResourcesSurviveASecondReview(t *testing.T) {
	pod := injected(t, parsePod(t, burstablePod), testSettings())
	pod.Spec.InitContainers[1].Resources.Limits[corev1.ResourceEphemeralStorage] = resource.MustParse("1Gi")
	expectSame(t, pod, injected(t, pod, testSettings()))
}

// The checks are those of the API server's admission plugin LimitRanger.
func TestTheAddedContainersKeepEveryLimitRangeThatLeavesRoom(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		name := rapid.SampledFrom(qosResources()).Draw(r, "resource")
		unit, viable := int64(1), int64(10)
		if name == corev1.ResourceMemory {
			unit, viable = 1_000_000_000, 70
		}
		least := rapid.Int64Range(0, 2000).Draw(r, "min") * unit
		most := max(least, rapid.Int64Range(viable, 2000).Draw(r, "max")*unit)
		ratio := rapid.Int64Range(1000, 200_000).Draw(r, "ratio")
		list := func(n int64) corev1.ResourceList {
			return corev1.ResourceList{name: *resource.NewMilliQuantity(n, resource.DecimalSI)}
		}
		s := testSettings()
		s.Sizing.Limits = []corev1.LimitRangeItem{
			{Type: corev1.LimitTypeContainer, Min: list(least), Max: list(most), MaxLimitRequestRatio: list(ratio)},
		}
		original := parsePod(t, rapid.SampledFrom([]string{burstablePod, guaranteedPod}).Draw(r, "pod"))
		pod := injected(t, original, s)
		for _, c := range slices.Clone(pod.Spec.InitContainers) {
			request, limit := milli(c.Resources.Requests, name), milli(c.Resources.Limits, name)
			if request < least || request > limit || limit > most || float64(limit)/float64(request)*1000 > float64(ratio) {
				r.Errorf("%s has %s", c.Name, describeResources(c))
			}
		}
		if guaranteed(&pod.Spec) != guaranteed(&original.Spec) {
			r.Errorf("the QoS class has changed: %s", describeResources(pod.Spec.InitContainers[1]))
		}
	})
}
