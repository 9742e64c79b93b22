package link

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/kube/installed"
	"github.com/federator/federator/internal/sidecar/inject"
	"github.com/federator/federator/kube/laptop"
)

// Problem injected: Pods have sidecars, or namespaces ask for them, and `uninstall`, `unlink` or `install --sidecars=false` is about to
// stop serving them.

// injectedFacts say what would be affected if the replicas no longer served sidecars.
type injectedFacts struct {
	// labelled are the namespaces that ask for sidecars. pods counts the injected pods of each namespace.
	labelled []string
	pods     map[string]int
	// unseen says why some may be missing.
	unseen string
}

func (f *Facts) lookAtInjected(ctx context.Context, c *laptop.Cluster) {
	if !f.sidecarSettings.Enabled {
		return
	}
	f.injected.pods = map[string]int{}
	err := eachPod(ctx, c, metav1.ListOptions{LabelSelector: inject.InjectedLabel}, func(p *corev1.Pod) {
		if inject.Has(p) && isActive(p) {
			f.injected.pods[p.Namespace]++
		}
	})
	if err != nil {
		f.injected.unseen = err.Error()
	}
	namespaces, err := labelledNamespaces(ctx, c)
	if err != nil {
		f.injected.unseen = err.Error()
	}
	for _, namespace := range namespaces {
		f.injected.labelled = append(f.injected.labelled, namespace.Name)
	}
}

// labelledNamespaces returns the namespaces whose pods get a sidecar.
func labelledNamespaces(ctx context.Context, c *laptop.Cluster) ([]corev1.Namespace, error) {
	list, err := c.Core.CoreV1().Namespaces().List(ctx, metav1.ListOptions{LabelSelector: inject.InjectLabel + "=" + inject.Enabled})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list.Items, func(n corev1.Namespace) bool {
		return n.Name == c.Namespace || n.Name == metav1.NamespaceSystem
	}), nil
}

func isActive(p *corev1.Pod) bool {
	return p.DeletionTimestamp == nil && p.Status.Phase != corev1.PodSucceeded && p.Status.Phase != corev1.PodFailed
}

// warnOfInjected names the pods and namespaces that depend on the replicas for their sidecars.
func (f *Facts) warnOfInjected(l *problemList) {
	if namespaces := f.injected.labelled; len(namespaces) > 0 {
		l.note(warning, "injected", "no namespaces that ask for sidecars",
			"the label "+inject.InjectLabel+" on "+brief.List(namespaces, maxNamed)+
				"; their new pods will have no sidecar, and so no mTLS and no access policy, or cannot be created while the webhook remains",
			f.kubectl("label namespace "+strings.Join(namespaces, " ")+" "+inject.InjectLabel+"-"))
	}
	var counts, steps []string
	for _, namespace := range slices.Sorted(maps.Keys(f.injected.pods)) {
		counts = append(counts, fmt.Sprintf("%d in %s", f.injected.pods[namespace], namespace))
		steps = append(steps, commandTarget{f.Context, namespace}.kubectlInNamespace("rollout restart deployment,statefulset,daemonset"))
	}
	if len(counts) > 0 {
		l.note(warning, "injected", "no pods with a sidecar",
			brief.List(counts, maxNamed)+"; they will not reach new endpoints, and their calls will fail when their certificates expire",
			"make strict ports permissive, remove the label "+inject.InjectLabel+", and then replace the pods:\n"+
				strings.Join(steps[:min(len(steps), maxSidecarProblems)], "\n"))
	}
	if f.injected.unseen != "" {
		l.note(warning, "injected", "no pods with a sidecar", "they cannot all be listed: "+f.injected.unseen,
			"replace the pods of "+f.kubectl("get pods --all-namespaces -l "+inject.InjectedLabel))
	}
}

// optionalObjects returns the objects for sidecars and for ingress that exist, in the order in which to delete them.
func optionalObjects(ctx context.Context, c *laptop.Cluster) ([]installed.Object, error) {
	forSidecars, err := installed.SidecarObjects(ctx, c.Core, c.Namespace)
	if err != nil {
		return nil, err
	}
	forIngress, err := installed.IngressObjects(ctx, c.Core, c.Namespace)
	return append(forSidecars, forIngress...), err
}

// unwantedOptional returns those of them that [Install] once applied, and that are not among the wanted ones.
func unwantedOptional(ctx context.Context, c *laptop.Cluster, wanted []unstructured.Unstructured) ([]installed.Object, error) {
	objects, err := optionalObjects(ctx, c)
	return slices.DeleteFunc(objects, func(o installed.Object) bool {
		ours := slices.ContainsFunc(o.GetManagedFields(), func(m metav1.ManagedFieldsEntry) bool { return m.Manager == fieldManager })
		return !ours || slices.ContainsFunc(wanted, func(w unstructured.Unstructured) bool {
			return w.GetKind() == o.Kind && w.GetName() == o.Name
		})
	}), err
}

// deleteWebhook deletes the webhook configuration, if it is among the objects. That must precede the end of the
// replicas that serve it, or no pod could be created in the labelled namespaces.
func deleteWebhook(ctx context.Context, objects []installed.Object, progress func(string)) error {
	for _, o := range objects {
		if o.IsWebhook() {
			progress("deleting " + o.String() + ", so that new pods get no sidecar")
			return o.Delete(ctx)
		}
	}
	return nil
}

// uninstallOptional deletes all objects for sidecars and for ingress, the webhook configuration first.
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
