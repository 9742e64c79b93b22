package podpatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/podsigner"
)

// FieldManager owns what is added.
const FieldManager = "federator-mesh"

// Workload is a Deployment, StatefulSet or DaemonSet.
type Workload struct {
	Kind, Namespace, Name string

	cluster    *laptop.Cluster
	template   corev1.PodTemplateSpec
	selector   labels.Selector
	generation int64
	// admitted is a pod of the template after admission; nil if that is not known.
	admitted *corev1.Pod
}

// Named parses [KIND/]NAME with kubectl's spellings of the kinds. The default kind is
// Deployment.
func Named(namespace, written string) (*Workload, error) {
	kind, name, two := strings.Cut(written, "/")
	if !two {
		kind = "deploy"
		name = written
	}
	kind = strings.TrimSuffix(strings.ToLower(kind), ".apps")
	for short, full := range map[string]string{"deploy": "Deployment", "sts": "StatefulSet", "ds": "DaemonSet"} {
		if name != "" && (kind == short || strings.TrimSuffix(kind, "s") == strings.ToLower(full)) {
			return &Workload{Kind: full, Namespace: namespace, Name: name}, nil
		}
	}
	return nil, fmt.Errorf("workload %q: expected the NAME of a Deployment, statefulset/NAME or daemonset/NAME, and its namespace with -n", written)
}

func (w *Workload) String() string { return w.Kind + " " + w.Namespace + "/" + w.Name }

// Account is the service account of its pods.
func (w *Workload) Account() string { return cmp.Or(w.template.Spec.ServiceAccountName, "default") }

// Read finds the workload in a cluster.
func (w *Workload) Read(ctx context.Context, c *laptop.Cluster) error {
	w.cluster = c
	o, err := w.client("apps/v1", w.Kind).Get(ctx, w.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return fmt.Errorf("context %s has no %s; see kubectl --context %[1]s -n %[3]s get deployments,statefulsets,daemonsets", c.Context, w, w.Namespace)
	}
	if err != nil {
		return fmt.Errorf("context %s: %s: %w", c.Context, w, err)
	}
	w.generation = o.GetGeneration()
	if w.template, err = templateOf(o); err == nil {
		w.selector, err = selectorOf(o)
	}
	return err
}

func selectorOf(o *unstructured.Unstructured) (labels.Selector, error) {
	var selector metav1.LabelSelector
	fields, _, err := unstructured.NestedMap(o.Object, "spec", "selector")
	if err == nil {
		err = runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &selector)
	}
	if err != nil {
		return nil, err
	}
	return metav1.LabelSelectorAsSelector(&selector)
}

func templateOf(o *unstructured.Unstructured) (template corev1.PodTemplateSpec, err error) {
	fields, _, err := unstructured.NestedMap(o.Object, "spec", "template")
	if err == nil {
		err = runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &template)
	}
	return template, err
}

func (w *Workload) client(version, kind string) dynamic.ResourceInterface {
	resource := schema.FromAPIVersionAndKind(version, kind).GroupVersion().WithResource(strings.ToLower(kind) + "s")
	return w.cluster.Dynamic.Resource(resource).Namespace(w.Namespace)
}

// Signable returns an error if the cluster cannot issue pod certificates, in which case the
// pods would never start.
func (w *Workload) Signable(ctx context.Context) error {
	api, err := podsigner.Discover(ctx, w.cluster.Core)
	if errors.Is(err, podsigner.ErrUnsupported) {
		return w.unsupported()
	}
	if err == nil {
		_, err = w.cluster.Dynamic.Resource(api.Bundles).Get(ctx, podsigner.BundleName, metav1.GetOptions{})
	}
	switch {
	case apierrors.IsNotFound(err):
		return fmt.Errorf("context %s: the ClusterTrustBundle %s does not exist, so no replica is signing pod certificates; run federator check --context %[1]s", w.cluster.Context, podsigner.BundleName)
	case apierrors.IsForbidden(err): // the owner of a namespace need not see it
		return nil
	}
	return err
}

func (w *Workload) unsupported() error {
	return fmt.Errorf("context %s: the cluster does not support pod certificates; they require Kubernetes 1.37, or 1.34 with the feature gates PodCertificateRequest, ClusterTrustBundle and ClusterTrustBundleProjection; without them, run \"federator svid fetch --out DIR --renew\" in the pods, see docs/mesh/identities.md", w.cluster.Context)
}
