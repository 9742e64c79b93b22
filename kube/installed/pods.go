package installed

import (
	"cmp"
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/kube/laptop"
)

// PageSize and maxPodPages bound one list of pods.
const PageSize, maxPodPages = 500, 10

// Terminating is the problem of a pod that is being deleted.
const Terminating = "it is being deleted"

// PodProblem returns the reason that Kubernetes gives for a pod that is not running, or "".
func PodProblem(at Target, p *corev1.Pod) string {
	if p.DeletionTimestamp != nil {
		return Terminating
	}
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			return "it is not scheduled: " + cmp.Or(c.Message, c.Reason)
		}
	}
	for _, c := range p.Status.ContainerStatuses {
		if w := c.State.Waiting; w != nil {
			return Waiting(w, c.LastTerminationState.Terminated, at.KubectlInNamespace("logs "+p.Name+" --previous"))
		}
		if t := c.State.Terminated; t != nil {
			return fmt.Sprintf("its container has terminated: %s, exit code %d", t.Reason, t.ExitCode)
		}
	}
	if p.Status.Phase == corev1.PodPending {
		return "it is pending: " + cmp.Or(p.Status.Message, p.Status.Reason, "no node has started it yet")
	}
	return ""
}

// Waiting describes a waiting container, with a fix for the known reasons. before is the
// command that shows the previous container's log.
func Waiting(w *corev1.ContainerStateWaiting, last *corev1.ContainerStateTerminated, before string) string {
	reason := w.Reason
	if w.Message != "" {
		reason += ": " + w.Message
	}
	switch w.Reason {
	case "ImagePullBackOff", "ErrImagePull", "ErrImageNeverPull", "InvalidImageName":
		return reason + "; put the image on the nodes or in a registry that they can reach, and pass its name with --image"
	case "CrashLoopBackOff":
		if last != nil {
			reason += fmt.Sprintf(" (last exit code %d)", last.ExitCode)
		}
		return reason + "; see " + before
	}
	return reason
}

// EachPod visits the pods of all namespaces, a page at a time.
func EachPod(ctx context.Context, c *laptop.Cluster, options metav1.ListOptions, visit func(*corev1.Pod)) error {
	options.Limit = PageSize
	for range maxPodPages {
		list, err := c.Core.CoreV1().Pods(metav1.NamespaceAll).List(ctx, options)
		if err != nil {
			return err
		}
		for i := range list.Items {
			visit(&list.Items[i])
		}
		options.Continue = list.Continue
		if list.Continue == "" {
			return nil
		}
	}
	return fmt.Errorf("only the first %d pods were checked", PageSize*maxPodPages)
}

// IsActive reports whether a pod has neither ended nor is being deleted.
func IsActive(p *corev1.Pod) bool {
	return p.DeletionTimestamp == nil && p.Status.Phase != corev1.PodSucceeded && p.Status.Phase != corev1.PodFailed
}

// Rollout is the progress of a Deployment.
type Rollout struct {
	Replicas int
	// Available counts the pods that have been ready long enough to carry traffic.
	Available int
	// Finished is true if all pods have the current template.
	Finished bool
	// Refusal says why the Deployment cannot create pods, such as a quota.
	Refusal string
}

// RolloutOf reads the progress of a Deployment.
func RolloutOf(d *appsv1.Deployment) Rollout {
	status := d.Status
	r := Rollout{Replicas: 1, Available: int(status.AvailableReplicas)}
	if d.Spec.Replicas != nil {
		r.Replicas = int(*d.Spec.Replicas)
	}
	updated := int(status.UpdatedReplicas) >= r.Replicas && status.Replicas == status.UpdatedReplicas
	r.Finished = status.ObservedGeneration >= d.Generation && updated
	for _, condition := range status.Conditions {
		if condition.Type == appsv1.DeploymentReplicaFailure && condition.Status == corev1.ConditionTrue {
			r.Refusal = condition.Message
		}
	}
	return r
}
