package kube

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog"
)

// targetGroupKinds returns the TargetGroupBindings of AWS's load balancer controller, and those of EKS Auto Mode. There is one for each
// port of a Service behind a load balancer. Other clusters lack both CRDs.
func targetGroupKinds() []schema.GroupVersionResource {
	return []schema.GroupVersionResource{
		{Group: "elbv2.k8s.aws", Version: "v1beta1", Resource: "targetgroupbindings"},
		{Group: "eks.amazonaws.com", Version: "v1", Resource: "targetgroupbindings"},
	}
}

// WatchTargetGroups calls changed for each service whose [Cluster.HasIPTargets] may have changed. Call it once, before [Cluster.Run].
func (c *Cluster) WatchTargetGroups(changed func(catalog.ServiceName)) error {
	if c.listWatcher == nil {
		return nil
	}
	note := func(object any) {
		if name, ok := targetedService(object); ok {
			changed(name)
		}
	}
	for _, kind := range targetGroupKinds() {
		informer := c.NewInformer(kind)
		c.targetGroups = append(c.targetGroups, informer)
		handler := cache.ResourceEventHandlerFuncs{AddFunc: note, DeleteFunc: note, UpdateFunc: func(old, next any) {
			note(old)
			note(next)
		}}
		if _, err := informer.AddEventHandler(handler); err != nil {
			return err
		}
	}
	return nil
}

// HasIPTargets reports whether an AWS load balancer sends traffic straight to the pods of a Service.
func (c *Cluster) HasIPTargets(service catalog.ServiceName) bool {
	return slices.ContainsFunc(c.targetGroups, func(informer cache.SharedIndexInformer) bool {
		return slices.ContainsFunc(informer.GetStore().List(), func(object any) bool {
			name, ok := targetedService(object)
			return ok && name == service
		})
	})
}

// targetedService returns the Service of a TargetGroupBinding, unless that targets the nodes.
func targetedService(object any) (catalog.ServiceName, bool) {
	if gone, ok := object.(cache.DeletedFinalStateUnknown); ok {
		object = gone.Obj
	}
	binding, ok := object.(*unstructured.Unstructured)
	if !ok {
		return catalog.ServiceName{}, false
	}
	name, _, _ := unstructured.NestedString(binding.Object, "spec", "serviceRef", "name")
	targetType, _, _ := unstructured.NestedString(binding.Object, "spec", "targetType")
	return catalog.ServiceName{Namespace: binding.GetNamespace(), Name: name}, targetType != "instance"
}
