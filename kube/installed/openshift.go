package installed

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// OpenShift reports whether the installation in a namespace must leave its user IDs to OpenShift. An installation whose
// pods were admitted with fixed IDs keeps them, because its volumes belong to that user.
func OpenShift(ctx context.Context, client kubernetes.Interface, namespace string) bool {
	if set, err := client.AppsV1().StatefulSets(namespace).Get(ctx, "federator", metav1.GetOptions{}); err == nil {
		security := set.Spec.Template.Spec.SecurityContext
		if security == nil || security.RunAsUser == nil {
			return true
		}
		if paused := set.Spec.Replicas != nil && *set.Spec.Replicas == 0; paused || set.Status.Replicas > 0 {
			return false
		}
	}
	_, err := client.Discovery().ServerResourcesForGroupVersion("security.openshift.io/v1")
	return err == nil
}
