package keptname

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// This file recognizes the tools that read or write a Service's selector, by the marks that they leave on the Service.

// PodTargets is in the message of a Service whose load balancer sends traffic straight to its pods. The controllers of AWS and GKE
// register only the entries of a slice that refer to a pod of their own cluster.
const PodTargets = "its load balancer targets only the own pods"

const awsTargetType = "service.beta.kubernetes.io/aws-load-balancer-nlb-target-type"

// WithIPTargets returns a copy of a Service for [Decide], which says that an AWS load balancer targets its pods. An Ingress or the
// controller's default can cause that without a mark on the Service.
func WithIPTargets(service *corev1.Service) *corev1.Service {
	marked := service.DeepCopy()
	metav1.SetMetaDataAnnotation(&marked.ObjectMeta, awsTargetType, "ip")
	return marked
}

// hasPodTargets ignores cloud.google.com/neg, which GKE adds to every Service.
func hasPodTargets(service *corev1.Service) bool {
	a := service.Annotations
	return a[awsTargetType] == "ip" || a["service.beta.kubernetes.io/aws-load-balancer-type"] == "nlb-ip" ||
		a["alb.ingress.kubernetes.io/target-type"] == "ip" || a["cloud.google.com/neg-status"] != ""
}

// whyNeverHeld returns what the key would do to a Service, or "" if no known tool minds it.
func whyNeverHeld(service *corev1.Service) string {
	isCanary := func(owner metav1.OwnerReference) bool { return owner.Kind == "Canary" }
	switch {
	case hasPodTargets(service):
		return "its load balancer would lose its targets"
	case service.Annotations["argo-rollouts.argoproj.io/managed-by-rollouts"] != "", service.Spec.Selector["rollouts-pod-template-hash"] != "":
		return "its Argo Rollout would become invalid"
	case slices.ContainsFunc(service.OwnerReferences, isCanary):
		return "Flagger would undo that within a minute"
	}
	return ""
}

// fluxNote names the setting that keeps Flux from removing the key. The Service does not show whether it is set.
func fluxNote(service *corev1.Service) string {
	const note = "; Flux removes that key, unless the path /spec/selector of this Service is in "
	if name := service.Labels["helm.toolkit.fluxcd.io/name"]; name != "" {
		return note + "spec.driftDetection.ignore of HelmRelease " + name + ", or that detection is off"
	}
	if name := service.Labels["kustomize.toolkit.fluxcd.io/name"]; name != "" {
		return note + "spec.ignore of Kustomization " + name
	}
	return ""
}
