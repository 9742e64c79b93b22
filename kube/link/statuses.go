package link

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

	"github.com/federator/federator/kube/api/v1alpha1"
	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/laptop"
)

// writtenStatus is a status that federator wrote on a user's object, such as a ServiceExport. It would
// become stale after an uninstallation.
type writtenStatus struct {
	resource schema.GroupVersionResource
	object   *unstructured.Unstructured
}

// writtenStatuses finds the statuses that federator wrote in a cluster. It skips Drills, whose status is
// a historical record.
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

// isOwnStatus reports whether a managed-fields entry is a status that federator wrote.
func isOwnStatus(f metav1.ManagedFieldsEntry) bool {
	return f.Manager == imports.FieldManager && f.Subresource == "status" && f.FieldsV1 != nil && len(f.FieldsV1.GetRawBytes()) > len(`{}`)
}

// withdraw removes the status. On a ServiceExport it uses an empty apply, which removes only
// federator's conditions.
func (x writtenStatus) withdraw(ctx context.Context, c *laptop.Cluster) error {
	name := x.object.GetName()
	patchType := types.MergePatchType
	patch := map[string]any{"status": nil}
	options := metav1.PatchOptions{FieldManager: fieldManager}
	if x.resource.Resource == mcsv1beta1.ServiceExportPluralName {
		patchType, options.Force = types.ApplyPatchType, new(true)
		patch = map[string]any{"apiVersion": x.object.GetAPIVersion(), "kind": x.object.GetKind(), "metadata": map[string]any{"name": name, "uid": x.object.GetUID()}}
	}
	if list := sharedList(x.object); list != "" { // other controllers' entries stay
		_, others := parentStatuses(x.object)
		patch = map[string]any{"metadata": map[string]any{"resourceVersion": x.object.GetResourceVersion()}, "status": map[string]any{list: others}}
	}
	body, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	_, err = c.Dynamic.Resource(x.resource).Namespace(x.object.GetNamespace()).Patch(ctx, name, patchType, body, options, "status")
	if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) { // the object was already deleted or replaced
		return fmt.Errorf("the status of %s %s/%s in %s: %w", x.object.GetKind(), x.object.GetNamespace(), name, c.Context, err)
	}
	return nil
}
