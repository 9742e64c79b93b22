package install

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/install/components"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
)

// optionalObjects returns the objects for sidecars, nodes, ingress and egress that exist, in the order in which to delete them.
func optionalObjects(ctx context.Context, c *laptop.Cluster) ([]components.Object, error) {
	forSidecars, err := components.SidecarObjects(ctx, c.Core, c.Namespace)
	if err != nil {
		return nil, err
	}
	forNodes, err := components.NodeObjects(ctx, c.Core, c.Namespace)
	if err != nil {
		return nil, err
	}
	forIngress, err := components.IngressObjects(ctx, c.Core, c.Namespace)
	if err != nil {
		return nil, err
	}
	forEgress, err := components.EgressObjects(ctx, c.Core, c.Namespace)
	return slices.Concat(forSidecars, forNodes, forIngress, forEgress), err
}

// unwantedOptional returns the optional objects that [Install] once applied, and that are not among the wanted ones.
func unwantedOptional(ctx context.Context, c *laptop.Cluster, wanted []unstructured.Unstructured) ([]components.Object, error) {
	objects, err := optionalObjects(ctx, c)
	return slices.DeleteFunc(objects, func(o components.Object) bool {
		return !appliedByInstall(o.GetManagedFields()) || containsObject(wanted, o.Kind, o.Name)
	}), err
}

func appliedByInstall(fields []metav1.ManagedFieldsEntry) bool {
	return slices.ContainsFunc(fields, func(m metav1.ManagedFieldsEntry) bool { return m.Manager == fieldManager })
}

func containsObject(objects []unstructured.Unstructured, kind, name string) bool {
	return slices.ContainsFunc(objects, func(o unstructured.Unstructured) bool { return o.GetKind() == kind && o.GetName() == name })
}

// deleteWebhook deletes the sidecar injector's webhook configuration, if it is among the objects. Call it before the replicas
// stop serving the webhook. Otherwise no pod could be created in the namespaces that are labelled for injection.
func deleteWebhook(ctx context.Context, objects []components.Object, progress func(string)) error {
	for _, o := range objects {
		if o.IsWebhook() {
			progress("deleting " + o.String() + ", so that new pods get no sidecar")
			return o.Delete(ctx)
		}
	}
	return nil
}

// awaitNewCNIDaemons waits until the DaemonSet that replaces that of release 0.8.0 has as many ready pods, because injected pods cannot
// start on a node without either. An old daemon removes the plugin as it exits, and the new one adds it again.
func awaitNewCNIDaemons(ctx context.Context, c *laptop.Cluster, progress func(string)) error {
	sets := c.Core.AppsV1().DaemonSets(kubenames.NodeDaemonNamespace)
	return poll(ctx, func(ctx context.Context) (string, error) {
		old, oldErr := sets.Get(ctx, installed.OldCNIDaemon, metav1.GetOptions{})
		next, nextErr := sets.Get(ctx, kubenames.NodeDaemon, metav1.GetOptions{})
		if err := cmp.Or(oldErr, nextErr); apierrors.IsNotFound(err) {
			return "", nil
		} else if err != nil || next.Status.NumberReady >= old.Status.NumberReady {
			return "", err
		}
		return fmt.Sprintf("the DaemonSet %s to replace %s: %d of %d pods are ready",
			next.Name, old.Name, next.Status.NumberReady, old.Status.NumberReady), nil
	}, progress)
}

func uninstallOptional(ctx context.Context, c *laptop.Cluster, progress func(string)) error {
	objects, err := optionalObjects(ctx, c)
	if err != nil {
		return err
	}
	for _, o := range objects {
		progress("deleting " + o.String())
		if err := o.Delete(ctx); err != nil {
			return err
		}
	}
	return nil
}
