package keeping

import (
	"context"
	"errors"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
)

// Stateful returns why each Service of a namespace may have data of its own, by name. Another cluster's Service of that name is then
// a different database, and must not get its calls unless the user says so. A Service that is not in the result has no such sign.
func Stateful(ctx context.Context, c *laptop.Cluster, namespace string) (map[string]string, error) {
	var all metav1.ListOptions
	services, servicesErr := c.Core.CoreV1().Services(namespace).List(ctx, all)
	pods, podsErr := c.Core.CoreV1().Pods(namespace).List(ctx, all)
	sets, setsErr := c.Core.AppsV1().StatefulSets(namespace).List(ctx, all)
	deployments, deploymentsErr := c.Core.AppsV1().Deployments(namespace).List(ctx, all)
	endpoints, endpointsErr := c.Core.DiscoveryV1().EndpointSlices(namespace).List(ctx, all)
	if err := errors.Join(servicesErr, podsErr, setsErr, deploymentsErr, endpointsErr); err != nil {
		return nil, fmt.Errorf("context %s: cannot tell which Services of namespace %s store data: %w", c.Context, namespace, err)
	}
	return statefulServices(services.Items, storesOf(sets.Items, deployments.Items, pods.Items), endpoints.Items), nil
}

// store is a pod that stores data, or the template of such pods.
type store struct {
	why    string
	labels labels.Set
	// pod is its name if it is a pod, and service the Service that a StatefulSet names.
	pod, service string
}

// storesOf includes templates, because a workload may have no pods at the moment.
func storesOf(sets []appsv1.StatefulSet, deployments []appsv1.Deployment, pods []corev1.Pod) (stores []store) {
	hasClaim := func(spec *corev1.PodSpec) bool {
		return slices.ContainsFunc(spec.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil })
	}
	for _, s := range sets {
		stores = append(stores, store{why: "it belongs to StatefulSet " + s.Name, labels: s.Spec.Template.Labels, service: s.Spec.ServiceName})
	}
	for _, d := range deployments {
		if hasClaim(&d.Spec.Template.Spec) {
			stores = append(stores, store{why: "its Deployment " + d.Name + " has a volume claim", labels: d.Spec.Template.Labels})
		}
	}
	for _, p := range pods {
		if owner := metav1.GetControllerOf(&p); owner != nil && owner.Kind == "StatefulSet" {
			stores = append(stores, store{why: "it belongs to StatefulSet " + owner.Name, labels: p.Labels, pod: p.Name})
		} else if hasClaim(&p.Spec) {
			stores = append(stores, store{why: "its pod " + p.Name + " has a volume claim", labels: p.Labels, pod: p.Name})
		}
	}
	return stores
}

func statefulServices(services []corev1.Service, stores []store, endpoints []discoveryv1.EndpointSlice) map[string]string {
	// Operators of databases often list the primary themselves, in a Service without a selector.
	listed := map[[2]string]bool{} // by Service and pod
	for _, slice := range endpoints {
		for _, e := range slice.Endpoints {
			if e.TargetRef != nil && e.TargetRef.Name != "" {
				listed[[2]string{keptname.ServiceOf(&slice), e.TargetRef.Name}] = true
			}
		}
	}
	why := map[string]string{}
	for _, s := range services {
		selector := labels.SelectorFromSet(keptname.OwnSelector(&s))
		i := slices.IndexFunc(stores, func(st store) bool {
			return st.service == s.Name || listed[[2]string{s.Name, st.pod}] || !selector.Empty() && selector.Matches(st.labels)
		})
		switch {
		case s.Namespace == metav1.NamespaceSystem:
			why[s.Name] = "it is part of its own cluster"
		case i >= 0:
			why[s.Name] = stores[i].why
		}
	}
	return why
}
