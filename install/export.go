package install

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/kube/exports"
	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
)

// Exported is the result of [Export].
type Exported struct {
	Service string `json:"service"`
	Context string `json:"context"`
	// Already is true if the Service was exported before.
	Already bool `json:"already"`
	// Name is the service's DNS name in every cluster.
	Name string `json:"dnsName"`
	// Notes list the conflicts, and the parts of the Service that were omitted.
	Notes []string `json:"notes"`
}

// Export creates a ServiceExport and waits until it is accepted or rejected. zone is the
// federation's DNS zone. ctx limits the wait.
func Export(ctx context.Context, c *laptop.Cluster, zone, namespace, name string, progress func(string)) (Exported, error) {
	if err := exportable(ctx, c, namespace, name); err != nil {
		return Exported{}, err
	}
	out := Exported{Service: namespace + "/" + name, Context: c.Context, Name: name + "." + namespace + ".svc." + zone}
	client := c.MCS.MulticlusterV1beta1().ServiceExports(namespace)
	_, err := client.Create(ctx, &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{FieldManager: fieldManager})
	switch {
	case apierrors.IsAlreadyExists(err):
		out.Already = true
	case apierrors.IsNotFound(err):
		return out, fmt.Errorf("context %s lacks the ServiceExport CRD or the namespace %s; to install the CRD, run %s",
			c.Context, namespace, installed.TargetOf(c).Federator("install", ""))
	case err != nil:
		return out, exportError(c, "create", namespace, name, err)
	}
	err = poll(ctx, func(ctx context.Context) (string, error) {
		export, err := client.Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return "", exportError(c, "get", namespace, name, err)
		}
		waiting, err := exportProgress(export)
		out.Notes = notes(export)
		return waiting, err
	}, progress)
	return out, err
}

func exportable(ctx context.Context, c *laptop.Cluster, namespace, name string) error {
	s, err := c.Core.CoreV1().Services(namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return fmt.Errorf("context %s has no Service %s/%s; see kubectl --context %[1]s -n %[2]s get services", c.Context, namespace, name)
	case err != nil:
		wanted := Right{Verb: "get", Resource: "services", Namespace: namespace}
		return fmt.Errorf("context %s: Service %s/%s: %w", c.Context, namespace, name, explainDenial(installed.TargetOf(c), err, wanted))
	case s.Spec.Type == corev1.ServiceTypeExternalName:
		return fmt.Errorf("context %s: Service %s/%s is of type ExternalName, which has no endpoints to export", c.Context, namespace, name)
	}
	return nil
}

// exportProgress returns what an export is waiting for, or why it failed.
func exportProgress(export *mcsv1beta1.ServiceExport) (waiting string, err error) {
	valid := meta.FindStatusCondition(export.Status.Conditions, string(mcsv1beta1.ServiceExportConditionValid))
	ready := meta.FindStatusCondition(export.Status.Conditions, string(mcsv1beta1.ServiceExportConditionReady))
	switch {
	case export.DeletionTimestamp != nil:
		return "", fmt.Errorf("the ServiceExport is being deleted; try again when it is gone")
	case valid != nil && valid.Status == metav1.ConditionFalse:
		return "", fmt.Errorf("not exported: %s (%s); the ServiceExport is kept, and takes effect once you fix this", valid.Message, valid.Reason)
	case ready != nil && ready.Status == metav1.ConditionFalse && ready.Reason != string(mcsv1beta1.ServiceExportReasonPending):
		return "", fmt.Errorf("not exported: %s (%s); the ServiceExport is kept, and takes effect once you fix this", ready.Message, ready.Reason)
	case valid == nil:
		return "a replica to process the ServiceExport", nil
	case ready == nil || ready.Status != metav1.ConditionTrue:
		return "the region to accept the export", nil
	}
	return "", nil
}

// notes returns the conflicts and omissions of an accepted export.
func notes(export *mcsv1beta1.ServiceExport) []string {
	out := []string{}
	conflict := meta.FindStatusCondition(export.Status.Conditions, string(mcsv1beta1.ServiceExportConditionConflict))
	if conflict != nil && conflict.Status == metav1.ConditionTrue {
		out = append(out, "conflict: "+conflict.Message)
	}
	valid := meta.FindStatusCondition(export.Status.Conditions, string(mcsv1beta1.ServiceExportConditionValid))
	routineMessages := []string{"", exports.Whole, imports.Exportable} // any other message lists omitted parts of the Service
	if valid != nil && !slices.Contains(routineMessages, valid.Message) {
		out = append(out, valid.Message)
	}
	return out
}

// Unexport deletes a Service's ServiceExport and waits until it is gone. It reports whether one existed.
func Unexport(ctx context.Context, c *laptop.Cluster, namespace, name string, progress func(string)) (bool, error) {
	client := c.MCS.MulticlusterV1beta1().ServiceExports(namespace)
	err := client.Delete(ctx, name, metav1.DeleteOptions{})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, exportError(c, "delete", namespace, name, err)
	}
	return true, poll(ctx, func(ctx context.Context) (string, error) {
		_, err := client.Get(ctx, name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			return "", nil
		case err != nil:
			return "", fmt.Errorf("context %s: ServiceExport %s/%s was deleted, but the deletion cannot be verified: %w",
				c.Context, namespace, name, explainDenial(installed.TargetOf(c), err, rightOnExports("get", namespace)))
		}
		return "the ServiceExport to be deleted; a finalizer is delaying it", nil
	}, progress)
}

func rightOnExports(verb, namespace string) Right {
	return Right{Verb: verb, Group: mcsv1beta1.GroupName, Resource: mcsv1beta1.ServiceExportPluralName, Namespace: namespace}
}

func exportError(c *laptop.Cluster, verb, namespace, name string, err error) error {
	err = explainDenial(installed.TargetOf(c), err, rightOnExports(verb, namespace))
	return fmt.Errorf("context %s: ServiceExport %s/%s: %w", c.Context, namespace, name, err)
}
