package inject

import (
	"path"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestOnlyTheAgentMountsClientCertificates(t *testing.T) {
	annotated := func(value string) *corev1.Pod {
		pod := parsePod(t, probedPod)
		pod.Annotations = map[string]string{ClientCertificatesAnnotation: value}
		return pod
	}
	pod := injected(t, annotated("bank, pay.example"), testSettings())
	expectSame(t, pod, injected(t, pod, testSettings()))

	var files, want []string
	for _, c := range containersOf(pod) {
		i := slices.IndexFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == certificatesVolume })
		if i < 0 {
			continue
		}
		for _, source := range pod.Spec.Volumes[slices.IndexFunc(pod.Spec.Volumes, isInjectedVolume)].Projected.Sources {
			for _, item := range source.Secret.Items {
				files = append(files, c.Name+" "+source.Secret.Name+" "+path.Join(c.VolumeMounts[i].MountPath, item.Path))
			}
		}
	}
	sources := configOf(t, pod).CertificateSources()
	for _, name := range []string{"bank", "pay.example"} {
		want = append(want, AgentContainer+" "+name+" "+sources[name]+"/tls.crt", AgentContainer+" "+name+" "+sources[name]+"/tls.key")
	}
	expectSame(t, want, files)

	for value, want := range map[string]string{"../token": "expected a name", "a,a": "given twice", "a,b,c,d,e,f,g,h,i": "at most 8"} {
		if _, err := Pod(annotated(value), testSettings()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: expected %q, found %v", value, want, err)
		}
	}
}
