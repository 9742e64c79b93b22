package keeping

import (
	"context"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
)

// FullFormCosts is printed once by an export in the full form.
const FullFormCosts = `While federator holds a name in the full form, as during a drill:
- Prometheus loses the targets of a ServiceMonitor. A PodMonitor keeps them.
- Egress policies that name the Service, as on EKS or with Cilium's toServices, may lose its pods.
- A deployment that removes the key from the selector, as a server-side apply does, brings the calls back.
  In Flux, add /spec/selector of the Service to spec.ignore.`

// Manifests returns the objects that export a Service and keep its name in a form, which may be empty. It changes nothing.
// sameData is that of [Set].
func Manifests(
	ctx context.Context, c *laptop.Cluster, namespace, name string, form catalog.KeptName, sameData bool,
) ([]map[string]any, error) {
	export := &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
	export.SetGroupVersionKind(mcsv1beta1.SchemeGroupVersion.WithKind(mcsv1beta1.ServiceExportKindName))
	if have, err := c.MCS.MulticlusterV1beta1().ServiceExports(namespace).Get(ctx, name, metav1.GetOptions{}); err == nil {
		export.ObjectMeta, export.Spec = written(have.ObjectMeta), have.Spec
	}
	if form != "" {
		metav1.SetMetaDataAnnotation(&export.ObjectMeta, keptname.Annotation, string(form))
	}
	if sameData {
		metav1.SetMetaDataAnnotation(&export.ObjectMeta, keptname.SameDataAnnotation, "true")
	}
	service, err := c.Core.CoreV1().Services(namespace).Get(ctx, name, metav1.GetOptions{})
	isNew := apierrors.IsNotFound(err) && form == catalog.KeptFull
	if isNew {
		service, err = fromImport(ctx, c, namespace, name)
	}
	if err != nil {
		return nil, fmt.Errorf("context %s: Service %s/%s: %w", c.Context, namespace, name, err)
	}
	if d := keptname.Decide(export.Annotations, service, nil, nil); form != "" && d.Form == "" {
		return nil, &Refusal{namespace + "/" + name, d.Message}
	}
	if isNew {
		return encode(export, service)
	}
	return encode(export)
}

// fromImport returns a Service for a cluster that only imports the service.
func fromImport(ctx context.Context, c *laptop.Cluster, namespace, name string) (*corev1.Service, error) {
	imported, err := c.MCS.MulticlusterV1beta1().ServiceImports(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("it does not exist, and its ports cannot be read from an import: %w; export it from another cluster first", err)
	}
	service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
	service.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Service"))
	if imported.Spec.Type == mcsv1beta1.Headless {
		service.Spec.ClusterIP = corev1.ClusterIPNone
	}
	service.Spec.SessionAffinity, service.Spec.SessionAffinityConfig = imported.Spec.SessionAffinity, imported.Spec.SessionAffinityConfig
	for _, p := range imported.Spec.Ports {
		port := corev1.ServicePort{Name: p.Name, Protocol: p.Protocol, AppProtocol: p.AppProtocol, Port: p.Port}
		port.TargetPort.IntVal = p.Port
		service.Spec.Ports = append(service.Spec.Ports, port)
	}
	return service, nil
}

func written(m metav1.ObjectMeta) metav1.ObjectMeta {
	out := metav1.ObjectMeta{Namespace: m.Namespace, Name: m.Name, Labels: m.Labels, Annotations: maps.Clone(m.Annotations)}
	delete(out.Annotations, corev1.LastAppliedConfigAnnotation)
	return out
}

func encode(objects ...any) (out []map[string]any, err error) {
	for _, o := range objects {
		fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
		if err != nil {
			return nil, err
		}
		delete(fields, "status")
		if spec, _, _ := unstructured.NestedMap(fields, "spec"); len(spec) == 0 {
			delete(fields, "spec")
		}
		out = append(out, fields)
	}
	return out, nil
}
