package kubecluster

import (
	"context"
	"net/netip"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/dataplane/sidecar"
)

// DescribePod asks the API server for a pod. ok is false if there is no such pod, or no answer.
func (k *Cluster) DescribePod(ctx context.Context, name sidecar.PodName) (d sidecar.PodDescription, ok bool) {
	pod, err := k.API.Core.CoreV1().Pods(name.Namespace).Get(ctx, name.Name, metav1.GetOptions{})
	if err != nil {
		return d, false
	}
	d.Account = pod.Spec.ServiceAccountName
	d.Address, _ = netip.ParseAddr(pod.Status.PodIP) // a new pod has none
	owner := metav1.GetControllerOf(pod)
	if owner == nil {
		return d, true
	}
	d.Workload = strings.ToLower(owner.Kind) + "/" + owner.Name
	// The ReplicaSet of a Deployment is named DEPLOYMENT-HASH.
	deployment, found := strings.CutSuffix(owner.Name, "-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey])
	if found && owner.Kind == "ReplicaSet" {
		d.Workload = "deployment/" + deployment
	}
	return d, true
}
