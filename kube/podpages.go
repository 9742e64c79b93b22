package kube

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

// podPageSize limits how many pods are in memory with all their fields while an informer lists them.
const podPageSize = 500

// CoreV1 makes the shared informers' client list pods in pages.
func (c noWatchList) CoreV1() typedcorev1.CoreV1Interface { return pagingCore{c.Interface.CoreV1()} }

type pagingCore struct{ typedcorev1.CoreV1Interface }

// Pods implements [typedcorev1.PodsGetter].
func (c pagingCore) Pods(namespace string) typedcorev1.PodInterface {
	return pagingPods{c.CoreV1Interface.Pods(namespace)}
}

type pagingPods struct{ typedcorev1.PodInterface }

// List drops the unused fields of each page before it requests the next. An informer would otherwise hold all pods in full,
// which in a large cluster is more than a replica's memory limit.
func (c pagingPods) List(ctx context.Context, options metav1.ListOptions) (*corev1.PodList, error) {
	options.Limit = podPageSize
	options.ResourceVersion = "" // the API server ignores the limit for the version 0
	options.ResourceVersionMatch = ""
	all := &corev1.PodList{}
	for {
		page, err := c.PodInterface.List(ctx, options)
		if err != nil {
			return nil, err
		}
		for i := range page.Items {
			page.Items[i].ManagedFields = nil
			all.Items = append(all.Items, *stripPod(&page.Items[i]))
		}
		if page.Continue == "" {
			all.ResourceVersion = page.ResourceVersion
			return all, nil
		}
		options.Continue = page.Continue
	}
}
