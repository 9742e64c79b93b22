package components

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/ingress"
)

// IngressEnabledIn reports whether the replicas of a StatefulSet serve Gateways.
func IngressEnabledIn(replicas *appsv1.StatefulSet) bool {
	return variables(&replicas.Spec.Template.Spec)[ingress.EnabledVariable] == "true"
}

// Ingress returns the settings of the installation in a namespace. Without one, they are the zero value.
func Ingress(ctx context.Context, client kubernetes.Interface, namespace string) (ingress.Installation, error) {
	replicas, err := client.AppsV1().StatefulSets(namespace).Get(ctx, "federator", metav1.GetOptions{})
	if apierrors.IsNotFound(err) || err == nil && !IngressEnabledIn(replicas) {
		return ingress.Installation{}, nil
	}
	if err != nil {
		return ingress.Installation{}, fmt.Errorf("reading the settings of ingress: %w", err)
	}
	controller, err := client.AppsV1().Deployments(namespace).Get(ctx, ingress.ComponentName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return ingress.Installation{Enabled: true}, nil
	}
	if err != nil {
		return ingress.Installation{}, fmt.Errorf("reading the settings of ingress: %w", err)
	}
	return ingress.Installation{Enabled: true, EnvoyImage: variables(&controller.Spec.Template.Spec)[ingress.EnvoyImageVariable]}, nil
}

// IngressObjects returns the objects for ingress that exist in a cluster, in the order in which to delete them.
func IngressObjects(ctx context.Context, client kubernetes.Interface, namespace string) ([]Object, error) {
	rbac := client.RbacV1()
	getters := []getter{
		getterOf("Deployment", ingress.ComponentName, client.AppsV1().Deployments(namespace)),
		getterOf("Service", ingress.ComponentName, client.CoreV1().Services(namespace)),
		getterOf("NetworkPolicy", ingress.ComponentName, client.NetworkingV1().NetworkPolicies(namespace)),
		getterOf("ServiceAccount", ingress.ComponentName, client.CoreV1().ServiceAccounts(namespace)),
		getterOf("ClusterRole", "federator-gateways", rbac.ClusterRoles()),
	}
	for _, role := range []string{ingress.ControllerRole, ingress.ComponentName} {
		getters = append(getters,
			getterOf("RoleBinding", role, rbac.RoleBindings(namespace)),
			getterOf("Role", role, rbac.Roles(namespace)),
			getterOf("ClusterRoleBinding", role, rbac.ClusterRoleBindings()),
			getterOf("ClusterRole", role, rbac.ClusterRoles()))
	}
	return existing(ctx, getters...)
}
