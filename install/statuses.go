package install

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/replica/v1alpha1"
)

// writtenStatus is a status that federator wrote on a user's object. Uninstalling removes it, because it would become stale.
type writtenStatus struct {
	resource schema.GroupVersionResource
	object   *unstructured.Unstructured
}

// writtenStatuses finds the statuses that federator wrote in a cluster. It skips Drills, whose status is a historical record.
func writtenStatuses(ctx context.Context, c *laptop.Cluster) ([]writtenStatus, error) {
	var out []writtenStatus
	for _, resource := range []schema.GroupVersionResource{
		{Group: mcsv1beta1.GroupName, Version: mcsv1beta1.GroupVersion.Version, Resource: mcsv1beta1.ServiceExportPluralName},
		v1alpha1.GroupVersion().WithResource("resolutionpolicies"),
	} {
		list, err := c.Dynamic.Resource(resource).List(ctx, metav1.ListOptions{})
		if apierrors.IsNotFound(err) {
			continue // the cluster has no such kind
		}
		if err != nil {
			return nil, fmt.Errorf("%s in %s: %w", resource.Resource, c.Context, err)
		}
		for i := range list.Items {
			if o := &list.Items[i]; slices.ContainsFunc(o.GetManagedFields(), isOwnStatus) {
				out = append(out, writtenStatus{resource, o})
			}
		}
	}
	return append(out, routingStatuses(ctx, c)...), nil
}

func isOwnStatus(f metav1.ManagedFieldsEntry) bool {
	return f.Manager == imports.FieldManager && f.Subresource == "status" && f.FieldsV1 != nil && len(f.FieldsV1.GetRawBytes()) > len(`{}`)
}

// withdraw removes the status. On a ServiceExport it uses an empty apply, which removes only federator's conditions.
func (s writtenStatus) withdraw(ctx context.Context, c *laptop.Cluster) error {
	name := s.object.GetName()
	patchType := types.MergePatchType
	patch := map[string]any{"status": nil}
	options := metav1.PatchOptions{FieldManager: fieldManager}
	if s.resource.Resource == mcsv1beta1.ServiceExportPluralName {
		patchType = types.ApplyPatchType
		options.Force = new(true)
		metadata := map[string]any{"name": name, "uid": s.object.GetUID()}
		patch = map[string]any{"apiVersion": s.object.GetAPIVersion(), "kind": s.object.GetKind(), "metadata": metadata}
	}
	if list := sharedStatusList(s.object); list != "" { // a route or policy of the Gateway API: keep other controllers' entries
		_, others := parentStatuses(s.object)
		metadata := map[string]any{"resourceVersion": s.object.GetResourceVersion()}
		patch = map[string]any{"metadata": metadata, "status": map[string]any{list: others}}
	}
	body, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	_, err = c.Dynamic.Resource(s.resource).Namespace(s.object.GetNamespace()).Patch(ctx, name, patchType, body, options, "status")
	if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) { // the object was already deleted or replaced
		return fmt.Errorf("the status of %s %s/%s in %s: %w", s.object.GetKind(), s.object.GetNamespace(), name, c.Context, err)
	}
	return nil
}
