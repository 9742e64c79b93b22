// Package othermesh recognizes Istio and Linkerd by the labels, annotations and containers that their manuals describe.
package othermesh

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The names of the meshes.
const (
	Istio   = "Istio"
	Linkerd = "Linkerd"
)

const (
	istioNamespaceLabel = "istio-injection"
	istioRevisionLabel  = "istio.io/rev"
	istioPodKey         = "sidecar.istio.io/inject" // a label, and formerly an annotation
	istioAmbientLabel   = "istio.io/dataplane-mode"
	linkerdAnnotation   = "linkerd.io/inject"
)

// ShowsIstio reports whether a namespace shows that its cluster has Istio.
func ShowsIstio(namespace *corev1.Namespace) bool {
	return namespace.Name == "istio-system" || Capturing(namespace, &corev1.Pod{}) == Istio
}

// Capturing returns the mesh that captures the connections of a pod, or will once the pod is admitted. It returns "" if there
// is none. With an empty pod, it returns the default of the namespace. namespace may be nil.
func Capturing(namespace *corev1.Namespace, pod *corev1.Pod) string {
	if namespace == nil {
		namespace = &corev1.Namespace{}
	}
	linkerd := cmp.Or(pod.Annotations[linkerdAnnotation], namespace.Annotations[linkerdAnnotation])
	ambient := cmp.Or(pod.Labels[istioAmbientLabel], namespace.Labels[istioAmbientLabel]) == "ambient"
	switch {
	case hasContainer(pod, "istio-proxy"), ambient, istioInjects(namespace, pod):
		return Istio
	case hasContainer(pod, "linkerd-proxy"), linkerd == "enabled", linkerd == "ingress":
		return Linkerd
	}
	return ""
}

// istioInjects follows Istio's injection policy: either side can disable it, and otherwise either side can enable it.
func istioInjects(namespace *corev1.Namespace, pod *corev1.Pod) bool {
	ofNamespace := namespace.Labels[istioNamespaceLabel]
	if ofNamespace == "disabled" || cmp.Or(pod.Labels[istioPodKey], pod.Annotations[istioPodKey]) == "false" {
		return false
	}
	hasRevision := namespace.Labels[istioRevisionLabel] != "" || pod.Labels[istioRevisionLabel] != ""
	return ofNamespace == "enabled" || pod.Labels[istioPodKey] == "true" || hasRevision
}

func hasContainer(pod *corev1.Pod, name string) bool {
	named := func(c corev1.Container) bool { return c.Name == name }
	return slices.ContainsFunc(pod.Spec.Containers, named) || slices.ContainsFunc(pod.Spec.InitContainers, named)
}

// OptOut returns what keeps a mesh away from the pods of a template.
func OptOut(mesh string) string {
	if mesh == Linkerd {
		return "the annotation " + linkerdAnnotation + "=disabled"
	}
	return "the label " + istioPodKey + "=false, or in ambient mode " + istioAmbientLabel + "=none"
}

// KeepAway makes one of federator's own pods opt out of both meshes. Behind their proxies it would not see its clients' addresses.
func KeepAway(pod *metav1.ObjectMeta) {
	metav1.SetMetaDataLabel(pod, istioPodKey, "false")
	metav1.SetMetaDataLabel(pod, istioAmbientLabel, "none")
	metav1.SetMetaDataAnnotation(pod, linkerdAnnotation, "disabled")
}
