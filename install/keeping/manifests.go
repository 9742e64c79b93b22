package keeping

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/kube/laptop"
)

// FullFormCosts is printed with the manifests of the full form.
const FullFormCosts = `# With these manifests, federator writes all endpoints of the name, so drills, evacuations and weights move every caller.
# What that costs:
# - While all replicas of this cluster are down, the name does not follow its pods. Do not roll them out or drain nodes then.
# - The name has no endpoints after "unexport" or "uninstall". Restore its selector first.
# - Only readers of EndpointSlices follow the name. "kubectl port-forward", readers of the older Endpoints API, and cloud
#   load balancers that target pods need the Service that selects the pods.
# Calls can fail for two seconds while the selector changes. To avoid that, add the Service's annotation first, by itself.
`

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
	services := c.Core.CoreV1().Services(namespace)
	service, err := services.Get(ctx, name, metav1.GetOptions{})
	isNew := apierrors.IsNotFound(err) && form == catalog.KeptFull
	if isNew {
		service, err = fromImport(ctx, c, namespace, name)
	}
	if err != nil {
		return nil, fmt.Errorf("context %s: Service %s/%s: %w", c.Context, namespace, name, err)
	}
	if d := keptname.Decide(export.Annotations, service, nil); form != "" && d.Form == "" {
		return nil, &Refusal{namespace + "/" + name, d.Message}
	}
	if form != catalog.KeptFull || !isNew && !keptname.SelectsPods(service) {
		return encode(export)
	}
	kept := asWritten(service)
	kept.Spec.Selector = map[string]string{keptname.Selector: keptname.SelectorValue}
	if isNew {
		return encode(export, kept)
	}
	pods := podsService(service)
	if _, err := services.Get(ctx, pods.Name, metav1.GetOptions{}); err == nil && keptname.PodsService(service) == "" {
		return nil, fmt.Errorf("context %s already has a Service %s/%s; annotate the Service %s with %s=NAME to choose another name for "+
			"the Service that selects its pods", c.Context, namespace, pods.Name, name, keptname.PodsAnnotation)
	}
	metav1.SetMetaDataAnnotation(&kept.ObjectMeta, keptname.PodsAnnotation, pods.Name)
	return encode(pods, export, kept)
}

// fromImport returns a Service for a cluster that only imports the service.
func fromImport(ctx context.Context, c *laptop.Cluster, namespace, name string) (*corev1.Service, error) {
	imported, err := c.MCS.MulticlusterV1beta1().ServiceImports(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("it does not exist, and its ports cannot be read from an import: %w; export it from another cluster first", err)
	}
	service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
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

// podsService returns the Service that takes over the selector. It has no labels, so that nothing finds the pods twice.
func podsService(service *corev1.Service) *corev1.Service {
	const suffix = "-pods"
	name := keptname.PodsService(service)
	if name == "" {
		name = service.Name[:min(len(service.Name), validation.DNS1035LabelMaxLength-len(suffix))]
		name = strings.TrimRight(name, "-") + suffix
	}
	pods := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: service.Namespace, Name: name}}
	pods.Spec = corev1.ServiceSpec{
		Selector: service.Spec.Selector, Ports: slices.Clone(service.Spec.Ports),
		IPFamilyPolicy: service.Spec.IPFamilyPolicy, IPFamilies: service.Spec.IPFamilies,
	}
	for i := range pods.Spec.Ports {
		pods.Spec.Ports[i].NodePort = 0
	}
	pods.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Service"))
	return pods
}

// asWritten returns a Service without what the API server has added.
func asWritten(service *corev1.Service) *corev1.Service {
	out := &corev1.Service{ObjectMeta: written(service.ObjectMeta), Spec: *service.Spec.DeepCopy()}
	out.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Service"))
	out.Spec.ClusterIP, out.Spec.ClusterIPs, out.Spec.InternalTrafficPolicy = "", nil, nil
	if out.Spec.SessionAffinity == corev1.ServiceAffinityNone {
		out.Spec.SessionAffinity = ""
	}
	return out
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
