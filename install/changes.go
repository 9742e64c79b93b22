package install

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/restmapper"

	"github.com/federator/federator/kube/laptop"
)

// Changes returns the objects in the manifests that [Install] would create or change. It uses a
// server-side dry run. forcedFields has the same meaning as for Install.
func Changes(ctx context.Context, c *laptop.Cluster, manifests []byte, forcedFields ...string) ([]unstructured.Unstructured, error) {
	objects, err := objectsInApplyOrder(manifests)
	if err != nil {
		return nil, err
	}
	mapper := restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(c.Core.Discovery()))
	var out []unstructured.Unstructured
	for i := range objects {
		o := &objects[i]
		resource, err := resourceOf(c, mapper, o)
		if meta.IsNoMatchError(err) { // the installation also creates the object's CRD
			out = append(out, *o)
			continue
		}
		if err != nil {
			return nil, err
		}
		changes, err := wouldChange(ctx, resource, o, forcedFields)
		if err != nil {
			return nil, fmt.Errorf("dry run of %s %s in %s: %w", o.GetKind(), o.GetName(), c.Context, withAdvice(err, o.GetKind()))
		}
		if changes {
			out = append(out, *o)
		}
	}
	return out, nil
}

// wouldChange compares the stored object with the result of a dry run. A controller that writes between the two requests would
// cause a false difference, so the comparison is repeated, a few times at most, while the resourceVersion changes.
func wouldChange(ctx context.Context, resource dynamic.ResourceInterface, o *unstructured.Unstructured, forcedFields []string) (bool, error) {
	const tries = 5
	dryRun := metav1.ApplyOptions{FieldManager: fieldManager, DryRun: []string{metav1.DryRunAll}}
	var comparedVersion string
	for try := range tries {
		current, err := resource.Get(ctx, o.GetName(), metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
		if try > 0 && current.GetResourceVersion() == comparedVersion {
			break
		}
		applied, err := applyObject(ctx, resource, o, dryRun, forcedFields)
		if err != nil {
			return false, err
		}
		if reflect.DeepEqual(withoutServerFields(current), withoutServerFields(applied)) {
			return false, nil
		}
		comparedVersion = current.GetResourceVersion()
	}
	return true, nil
}

// withoutServerFields returns a copy of an object without the metadata that the API server updates on every write.
func withoutServerFields(o *unstructured.Unstructured) map[string]any {
	o = o.DeepCopy()
	for _, field := range []string{"managedFields", "resourceVersion", "generation"} {
		unstructured.RemoveNestedField(o.Object, "metadata", field)
	}
	return o.Object
}

// objectsInApplyOrder parses manifests and sorts the StatefulSet last. Its existence then proves that
// everything else was applied, even after an interrupted command.
func objectsInApplyOrder(manifests []byte) ([]unstructured.Unstructured, error) {
	objects, err := Objects(manifests)
	slices.SortStableFunc(objects, func(a, b unstructured.Unstructured) int {
		return cmp.Compare(applyRank(&a), applyRank(&b))
	})
	return objects, err
}

func applyRank(o *unstructured.Unstructured) int {
	if o.GetKind() == "StatefulSet" {
		return 1
	}
	return 0
}
