package kubecluster

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/kube/keptname"
)

// localAnnotation, with the value "true", says that each cluster has its own copy of a Service, which therefore need not fail over.
const localAnnotation = "federator.dev/cluster-local"

// Unexported returns the Services that the loss of the cluster would take away, although their namespace exports others.
func (k *Cluster) Unexported() (all []*arrivalspb.Unexported) {
	services, _ := k.API.CoreInformers.Core().V1().Services().Lister().List(labels.Everything()) // a cache returns no error
	isExported := func(s *corev1.Service) bool {
		exported := k.Catalog.Service(catalog.ServiceName{Namespace: s.Namespace, Name: s.Name})
		return exported != nil && slices.ContainsFunc(exported.Backends, func(b catalog.Backend) bool { return b.Set.Cluster == k.self.Cluster })
	}
	for _, s := range unprotected(services, isExported) {
		if s.Namespace != k.Namespace {
			all = append(all, &arrivalspb.Unexported{Service: s.Namespace + "/" + s.Name, Region: k.self.Region, Cluster: k.self.Cluster})
		}
	}
	return all
}

// unprotected leaves out the Services without pods of their own, and further names for the pods of an exported one.
func unprotected(services []*corev1.Service, isExported func(*corev1.Service) bool) []*corev1.Service {
	exported := map[string][]labels.Set{} // the selectors, by namespace
	var others []*corev1.Service
	for _, s := range services {
		if isExported(s) {
			selector := maps.Clone(s.Spec.Selector)
			delete(selector, keptname.Key)
			exported[s.Namespace] = append(exported[s.Namespace], selector)
		} else if len(s.Spec.Selector) > 0 && s.Annotations[localAnnotation] != "true" && s.Labels[keptname.PodsLabel] == "" {
			others = append(others, s)
		}
	}
	return slices.DeleteFunc(others, func(s *corev1.Service) bool {
		covers := func(selector labels.Set) bool {
			return len(selector) > 0 && selector.AsSelector().Matches(labels.Set(s.Spec.Selector))
		}
		return len(exported[s.Namespace]) == 0 || slices.ContainsFunc(exported[s.Namespace], covers)
	})
}
