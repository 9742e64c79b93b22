package podpatch

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/mesh/inject"
)

// sidecarLabel marks the pods that have a sidecar. "federator check" finds them by it.
const sidecarLabel = "federator.dev/sidecar"

// sidecar is a native sidecar: it starts before the pod's other containers and stops after them.
// It conforms to the restricted Pod Security Standard.
func (w *Workload) sidecar(a *Addition, mounts []corev1.VolumeMount) Object {
	o := Object{
		"name": ownName, "image": a.Image, "args": a.Args, "restartPolicy": "Always", "volumeMounts": mounts,
		"resources": w.sidecarResources(a),
		"securityContext": Object{
			"runAsNonRoot": true, "runAsUser": 65532, "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true,
			"capabilities": Object{"drop": []string{"ALL"}}, "seccompProfile": Object{"type": "RuntimeDefault"},
		},
	}
	if w.admitted != nil && w.admitted.Annotations["openshift.io/scc"] != "" { // OpenShift assigns the user
		delete(o["securityContext"].(Object), "runAsUser")
	}
	// Envoy listens only once a replica has configured it. Until then the pod must get no traffic.
	if served := a.servedPorts(); len(served) > 0 {
		o["readinessProbe"] = Object{"tcpSocket": Object{"port": served[0]}, "periodSeconds": 5, "timeoutSeconds": 5}
	}
	return o
}

// sidecarResources are those of an injected proxy, unless the user chose others.
func (w *Workload) sidecarResources(a *Addition) corev1.ResourceRequirements {
	pod := w.template.Spec
	if w.admitted != nil && pod.Resources == nil { // with the defaults of a LimitRange
		pod = w.admitted.Spec
	}
	pod.InitContainers = withoutSidecar(pod.InitContainers)
	r := inject.ProxyResources(&pod)
	for name, amount := range a.Resources {
		r.Requests[name], r.Limits[name] = amount, amount
	}
	return r
}

func withoutSidecar(containers []corev1.Container) []corev1.Container {
	return slices.DeleteFunc(slices.Clone(containers), func(c corev1.Container) bool { return c.Name == ownName })
}

// tryPod creates a pod from a template as a dry run. Admission checks pods, not their templates.
func (w *Workload) tryPod(ctx context.Context, template *corev1.PodTemplateSpec) (*corev1.Pod, error) {
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: w.Name + "-", Labels: template.Labels, Annotations: template.Annotations},
		Spec:       *template.Spec.DeepCopy(),
	}
	for _, c := range slices.Concat(pod.Spec.Containers, pod.Spec.InitContainers) {
		for _, m := range c.VolumeMounts { // a StatefulSet adds the volumes of its claims later
			if !slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == m.Name }) {
				pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: m.Name, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}})
			}
		}
	}
	return w.cluster.Core.CoreV1().Pods(w.Namespace).Create(ctx, pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
}

// checkAdmission fails if the namespace admits the workload's pods today, but not with the sidecar.
func (w *Workload) checkAdmission(ctx context.Context, next *corev1.PodTemplateSpec) error {
	if w.admitted == nil || equality.Semantic.DeepEqual(next.Spec, w.template.Spec) {
		return nil
	}
	if _, err := w.tryPod(ctx, next); apierrors.IsForbidden(err) {
		return fmt.Errorf("context %s: the new pods of %s would be refused, so nothing was changed: %w; raise that limit, or size the sidecar with --sidecar-cpu and --sidecar-memory", w.cluster.Context, w, err)
	}
	return nil
}
