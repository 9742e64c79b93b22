package components

import (
	"context"
	"fmt"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/mesh/inject"
)

// Sidecars returns the settings of the installation in a namespace. Without one, they are the zero value.
func Sidecars(ctx context.Context, client kubernetes.Interface, namespace string) (inject.Installation, error) {
	replicas, err := client.AppsV1().StatefulSets(namespace).Get(ctx, "federator", metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return inject.Installation{}, nil
	}
	if err != nil {
		return inject.Installation{}, fmt.Errorf("reading the settings of sidecars: %w", err)
	}
	s := SidecarsOf(replicas, nil)
	if !s.UsesCNI() {
		return s, nil
	}
	daemons, err := installed.CNIDaemons(ctx, client)
	if apierrors.IsNotFound(err) {
		return s, nil
	}
	if err != nil {
		return s, fmt.Errorf("reading the settings of sidecars: %w", err)
	}
	return SidecarsOf(replicas, daemons), nil
}

// SidecarObjects returns the objects for sidecars that exist in a cluster, in the order in which to delete them.
func SidecarObjects(ctx context.Context, client kubernetes.Interface, namespace string) ([]Object, error) {
	rbac := client.RbacV1()
	return existing(ctx,
		getterOf("MutatingWebhookConfiguration", inject.ConfigurationName, client.AdmissionregistrationV1().MutatingWebhookConfigurations()),
		getterOf("Service", inject.ServiceName, client.CoreV1().Services(namespace)),
		getterOf("NetworkPolicy", inject.ServiceName, client.NetworkingV1().NetworkPolicies(namespace)),
		getterOf("NetworkPolicy", inject.HostNetworkPolicyName, client.NetworkingV1().NetworkPolicies(namespace)),
		getterOf("ClusterRoleBinding", inject.ServiceName, rbac.ClusterRoleBindings()),
		getterOf("ClusterRole", inject.ServiceName, rbac.ClusterRoles()),
	)
}

// SidecarsOf returns the settings of the replicas' StatefulSet, and of the DaemonSet unless that is nil.
func SidecarsOf(replicas *appsv1.StatefulSet, daemons *appsv1.DaemonSet) inject.Installation {
	env := variables(&replicas.Spec.Template.Spec)
	if env[inject.EnabledVariable] != "true" {
		return inject.Installation{}
	}
	s := inject.Installation{Enabled: true, Capture: env[inject.CaptureVariable], EnvoyImage: env[inject.EnvoyImageVariable]}
	s.HostNetwork = replicas.Spec.Template.Spec.HostNetwork
	if port, _ := strconv.Atoi(env[inject.WebhookPortVariable]); port != inject.WebhookPort { // release 0.5.0 set none
		s.WebhookPort = port
	}
	if daemons == nil || !s.UsesCNI() {
		return s
	}
	for _, volume := range daemons.Spec.Template.Spec.Volumes {
		switch {
		case volume.HostPath == nil:
		case volume.Name == inject.ConfigVolume:
			s.CNIConfigDir = volume.HostPath.Path
		case volume.Name == inject.BinaryVolume:
			s.CNIBinaryDir = volume.HostPath.Path
		}
	}
	return s
}
