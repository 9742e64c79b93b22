package installed

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/catalog/kubenames"
)

// OldCNIDaemon is the name that release 0.8.0 gave the DaemonSet for the capture mode cni, its account and its role.
const OldCNIDaemon = "federator-cni"

// CNIDaemons returns the DaemonSet that captures injected pods.
func CNIDaemons(ctx context.Context, client kubernetes.Interface) (*appsv1.DaemonSet, error) {
	sets := client.AppsV1().DaemonSets(kubenames.NodeDaemonNamespace)
	daemons, err := sets.Get(ctx, kubenames.NodeDaemon, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return sets.Get(ctx, OldCNIDaemon, metav1.GetOptions{})
	}
	return daemons, err
}
