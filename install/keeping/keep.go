// Package keeping is the command line's side of kept names: it asks for one, prints its manifests, and finds
// the names that "check" reports or that a removal would break.
package keeping

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
)

const pollInterval = 250 * time.Millisecond

func asking(form catalog.KeptName) map[string]string {
	return map[string]string{keptname.Annotation: string(form)}
}

// Refusal is the error for a Service whose name cannot be kept.
type Refusal struct{ service, why string }

func (r *Refusal) Error() string { return "the name of " + r.service + " cannot be kept: " + r.why }

// Check returns a [Refusal] if the name of a Service cannot be kept in a form. A Service that cannot be read is left to the
// export, which explains why.
func Check(ctx context.Context, c *laptop.Cluster, namespace, name string, form catalog.KeptName) error {
	service, err := c.Core.CoreV1().Services(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil
	}
	if d := keptname.Decide(asking(form), service, nil, nil); d.Form == "" {
		return &Refusal{namespace + "/" + name, d.Message}
	}
	return nil
}

// Set changes the annotation of a ServiceExport, and waits until the replicas have acted on it. An empty form removes it.
// sameData adds [keptname.SameDataAnnotation]. Set returns the form in effect, and its description.
func Set(
	ctx context.Context, c *laptop.Cluster, namespace, name string, form catalog.KeptName, sameData bool,
) (catalog.KeptName, string, error) {
	annotations := map[string]any{keptname.Annotation: form}
	switch {
	case form == "": // null removes an annotation
		annotations = map[string]any{keptname.Annotation: nil, keptname.SameDataAnnotation: nil}
	case sameData:
		annotations[keptname.SameDataAnnotation] = "true"
	}
	patch, _ := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": annotations}})
	client := c.MCS.MulticlusterV1beta1().ServiceExports(namespace)
	export, err := client.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: imports.FieldManager + "-cli"})
	for err == nil {
		var want keptname.Decision
		if want, err = decisionOf(ctx, c, export); err != nil {
			break
		}
		found := meta.FindStatusCondition(export.Status.Conditions, keptname.Condition)
		switch {
		case found == nil && !want.Asked():
			return "", "", nil
		case want.Asked() && want.Form == "":
			return "", "", &Refusal{namespace + "/" + name, want.Message}
		case found != nil && found.Reason == keptname.ReasonForbidden && want.Asked():
			return "", "", &Refusal{namespace + "/" + name, found.Message}
		case found != nil && want.Asked() && strings.Contains(found.Message, want.Message): // also if the name cannot fail over yet
			return want.Form, found.Message, nil
		case !wait.For(ctx, pollInterval):
			why := "no replica has reported on it"
			if found != nil {
				why = found.Message
			}
			return "", "", fmt.Errorf("context %s: the annotation %s of ServiceExport %s/%s is changed, but is not in effect yet: %s",
				c.Context, keptname.Annotation, namespace, name, why)
		}
		export, err = client.Get(ctx, name, metav1.GetOptions{})
	}
	return "", "", fmt.Errorf("context %s: keep the name of %s/%s: %w", c.Context, namespace, name, err)
}

// decisionOf returns what the replicas will decide. An annotation does not change an object's generation, so only that tells
// whether a condition is up to date.
func decisionOf(ctx context.Context, c *laptop.Cluster, export *mcsv1beta1.ServiceExport) (keptname.Decision, error) {
	n, err := nameOf(ctx, c, export.Namespace, export.Name)
	// Only the replicas read TargetGroupBindings.
	found := meta.FindStatusCondition(export.Status.Conditions, keptname.Condition)
	if err == nil && found != nil && strings.Contains(found.Message, keptname.PodTargets) {
		n.Service = keptname.WithIPTargets(n.Service)
	}
	return keptname.Decide(export.Annotations, n.Service, n.Pods, n.Own), err
}

// nameOf reads one name. Its Service is nil after an error.
func nameOf(ctx context.Context, c *laptop.Cluster, namespace, name string) (n keptname.Name, err error) {
	services := c.Core.CoreV1().Services(namespace)
	if pods, err := services.Get(ctx, keptname.PodsService(name), metav1.GetOptions{}); err == nil {
		n.Pods = pods
	}
	service, err := services.Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return n, err
	}
	selector := fmt.Sprintf("%s in (%s,%s)", discoveryv1.LabelServiceName, name, keptname.PodsService(name))
	list, err := c.Core.DiscoveryV1().EndpointSlices(namespace).List(ctx, metav1.ListOptions{LabelSelector: selector})
	if err != nil {
		return n, err
	}
	var all []*discoveryv1.EndpointSlice
	for _, s := range list.Items {
		all = append(all, &s)
	}
	n.Service = service
	n.Own, n.PodSlices, n.Written = keptname.Separate(all)
	return n, nil
}

// CheckRemoval returns an error if the name of a Service would stop working without its kept name.
func CheckRemoval(ctx context.Context, c *laptop.Cluster, namespace, name string) error {
	export, err := c.MCS.MulticlusterV1beta1().ServiceExports(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil || export.Annotations[keptname.Annotation] == "" {
		return nil // the removal itself reports an export that cannot be read
	}
	n, err := nameOf(ctx, c, namespace, name)
	switch why := whyDependent(n); {
	case apierrors.IsNotFound(err):
	case err != nil:
		return fmt.Errorf("context %s: cannot tell whether the name %s.%s works without federator: %w; pass --force to go on anyway",
			c.Context, name, namespace, err)
	case why != "":
		return fmt.Errorf("context %s: the name %s.%s would stop working, because %s; give the Service its own ready pods first, or pass --force",
			c.Context, name, namespace, why)
	}
	return nil
}
