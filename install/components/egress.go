package components

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/mesh/inject"
)

// Egress returns the settings of the installation in a namespace. Without one, they are the zero value.
func Egress(ctx context.Context, client kubernetes.Interface, namespace string) (gateway.Installation, error) {
	replicas, err := client.AppsV1().StatefulSets(namespace).Get(ctx, "federator", metav1.GetOptions{})
	if apierrors.IsNotFound(err) || err == nil && variables(&replicas.Spec.Template.Spec)[gateway.EnabledVariable] != "true" {
		return gateway.Installation{}, nil
	}
	if err != nil {
		return gateway.Installation{}, fmt.Errorf("reading the settings of the egress gateway: %w", err)
	}
	envoys, err := client.AppsV1().Deployments(namespace).Get(ctx, gateway.Account, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return gateway.Installation{Enabled: true}, nil
	}
	if err != nil {
		return gateway.Installation{}, fmt.Errorf("reading the settings of the egress gateway: %w", err)
	}
	pod := &envoys.Spec.Template.Spec
	delete(pod.NodeSelector, corev1.LabelOSStable)
	found := gateway.Installation{Enabled: true, NodeSelector: labels.Set(pod.NodeSelector).String()}
	if envoys.Spec.Replicas != nil {
		found.Replicas = int(*envoys.Spec.Replicas)
	}
	for _, c := range pod.Containers {
		if c.Name == "envoy" && inject.UpgradeEnvoyImage(c.Image) != inject.DefaultEnvoyImage {
			found.EnvoyImage = c.Image
		}
	}
	return found, nil
}

// EgressObjects returns the objects of the egress gateway that exist in a cluster, in the order in which to delete them.
func EgressObjects(ctx context.Context, client kubernetes.Interface, namespace string) ([]Object, error) {
	return existing(ctx,
		getterOf("Deployment", gateway.Account, client.AppsV1().Deployments(namespace)),
		getterOf("PodDisruptionBudget", gateway.Account, client.PolicyV1().PodDisruptionBudgets(namespace)),
		getterOf("Service", gateway.Account, client.CoreV1().Services(namespace)),
		getterOf("NetworkPolicy", gateway.Account, client.NetworkingV1().NetworkPolicies(namespace)),
		getterOf("ServiceAccount", gateway.Account, client.CoreV1().ServiceAccounts(namespace)),
		getterOf("RoleBinding", gateway.Account, client.RbacV1().RoleBindings(namespace)),
		getterOf("Role", gateway.Account, client.RbacV1().Roles(namespace)))
}
