// Package keptname decides how the ordinary name of an exported Service, NAME.NAMESPACE.svc.cluster.local, follows the
// federation. The exporter, the import writer, the sidecars' catalog and the command line share that decision.
//
//	ServiceExport ─┐            ┌─> kube/exports: publishes the form, so that drills in every region know it
//	Service ───────┴─> Decide ──┴─> kube/imports: writes EndpointSlices for the Service itself ─> kube-proxy, ingress controllers
//
// federator never writes to the Service, so a GitOps tool sees no drift.
package keptname

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/federator/federator/catalog"
)

const (
	// Annotation, on a ServiceExport, asks for a form of [catalog.KeptName].
	Annotation = "federator.dev/keep-name"
	// SameDataAnnotation, on a ServiceExport, confirms that any cluster may serve the calls of a Service whose pods store data.
	SameDataAnnotation = "federator.dev/same-data"
	// PodsAnnotation, on a Service of the full form, names the Service of the same namespace that selects its pods.
	PodsAnnotation = "federator.dev/endpoints-from"
	// Selector is the key of a selector that matches no pod, and SelectorValue its value. Kubernetes empties its own slices of a
	// Service with that selector. If the selector were only removed, it would leave them with addresses that get out of date.
	Selector, SelectorValue = "federator.dev/endpoints", "managed"
	// Label marks the EndpointSlices that federator writes for a kept name.
	Label = "federator.dev/kept-name"
	// Condition is the type of the ServiceExport's condition that reports the result.
	Condition = "NameKept"
)

// The reasons of [Condition]. It is true for the first two.
const (
	ReasonOverflow    = "Overflow"
	ReasonFull        = "Full"
	ReasonInvalid     = "InvalidAnnotation"
	ReasonUnsupported = "UnsupportedService"
)

// Decision says what happens to the name of one Service. It is zero if the export does not ask to keep the name.
type Decision struct {
	// Form is the form in effect. It is empty if the request is refused.
	Form catalog.KeptName
	// ListsOwnPods is true if federator lists the cluster's own pods too. It does so even after a refusal, because the name may
	// have no other endpoints.
	ListsOwnPods bool
	// Reason and Message are those of [Condition].
	Reason, Message string
}

// Asked reports whether the export asks to keep the name.
func (d Decision) Asked() bool { return d.Reason != "" }

// Decide returns the decision for a Service. annotations are those of its ServiceExport, and own are its EndpointSlices.
func Decide(annotations map[string]string, service *corev1.Service, own []*discoveryv1.EndpointSlice) Decision {
	value, asked := annotations[Annotation]
	if !asked || service == nil {
		return Decision{}
	}
	form := catalog.KeptName(value)
	d := Decision{ListsOwnPods: PodsService(service) != ""}
	wantsFull := form == catalog.KeptFull || d.ListsOwnPods
	if d.Reason, d.Message = refusal(form, service, wantsFull); d.Reason != "" {
		return d
	}
	d.Form, d.Reason = catalog.KeptOverflow, ReasonOverflow
	d.Message = "the name also leads to other clusters while too few of its own pods are ready; drills and evacuations do not move its calls"
	switch {
	case !wantsFull:
	case SelectsPods(service):
		d.Message += fmt.Sprintf("; for the full form, replace the Service's selector by %s: %s", Selector, SelectorValue)
	case slices.ContainsFunc(own, listsOthers):
		d.Message += fmt.Sprintf("; the full form needs a Service without other EndpointSlices; give it the selector %s: %s, "+
			"and delete the slices that remain", Selector, SelectorValue)
	default:
		d.Form, d.Reason, d.ListsOwnPods = catalog.KeptFull, ReasonFull, true
		d.Message = "federator writes all endpoints of the name"
	}
	d.Message += outsideNote(service)
	return d
}

// refusal returns why a name cannot be kept, or empty strings.
func refusal(form catalog.KeptName, service *corev1.Service, wantsFull bool) (reason, message string) {
	spec := &service.Spec
	pods, hasPods := service.Annotations[PodsAnnotation]
	switch {
	case form != catalog.KeptOverflow && form != catalog.KeptFull:
		return ReasonInvalid, fmt.Sprintf("the annotation %s is %.40q; set it to %s or %s", Annotation, form, catalog.KeptOverflow, catalog.KeptFull)
	case hasPods && PodsService(service) == "":
		return ReasonInvalid, fmt.Sprintf("the Service's annotation %s is %.80q; set it to the name of another Service in this namespace",
			PodsAnnotation, pods)
	case service.Namespace == metav1.NamespaceDefault && service.Name == "kubernetes":
		return ReasonUnsupported, "the name of the API server must not lead to another cluster"
	case spec.ClusterIP == corev1.ClusterIPNone:
		return ReasonUnsupported, "the Service is headless, so its clients would take the pods of other clusters for its members; " +
			"use its clusterset name"
	case spec.PublishNotReadyAddresses:
		return ReasonUnsupported, "the Service has publishNotReadyAddresses, so its failed pods would keep their calls; remove that field"
	case spec.InternalTrafficPolicy != nil && *spec.InternalTrafficPolicy == corev1.ServiceInternalTrafficPolicyLocal:
		return ReasonUnsupported, "the Service has internalTrafficPolicy Local, so no node would use another cluster's pods; set it to Cluster"
	case wantsFull && spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal:
		return ReasonUnsupported, "the Service has externalTrafficPolicy Local, so a drill would drop its outside traffic; " +
			"set it to Cluster, or use the form overflow"
	}
	return "", ""
}

// outsideNote says what happens to the traffic that reaches a Service from outside the cluster.
func outsideNote(service *corev1.Service) string {
	switch spec := &service.Spec; {
	case spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal:
		return "; its outside traffic does not fail over, because its externalTrafficPolicy is Local"
	case spec.Type == corev1.ServiceTypeLoadBalancer || spec.Type == corev1.ServiceTypeNodePort || len(spec.ExternalIPs) > 0:
		return "; its outside traffic goes to other clusters too"
	}
	return ""
}

// SelectsPods reports whether Kubernetes gives a Service endpoints.
func SelectsPods(service *corev1.Service) bool {
	_, marked := service.Spec.Selector[Selector]
	return len(service.Spec.Selector) > 0 && !marked
}

func listsOthers(s *discoveryv1.EndpointSlice) bool { return len(s.Endpoints) > 0 && !Wrote(s) }

// Wrote reports whether federator wrote a slice for a kept name.
func Wrote(s *discoveryv1.EndpointSlice) bool { return s.Labels[Label] != "" }

// PodsService returns the name of the Service that selects the pods of another one, or "" if that names none or an invalid one.
// It is always in the same namespace. service may be nil.
func PodsService(service *corev1.Service) string {
	if service == nil {
		return ""
	}
	name := service.Annotations[PodsAnnotation]
	if name == "" || name == service.Name || len(validation.IsDNS1123Label(name)) > 0 {
		return ""
	}
	return name
}

// IndexByPodsService is an informer's index of Services by the "NAMESPACE/NAME" of their [PodsService].
func IndexByPodsService(object any) ([]string, error) {
	service, _ := object.(*corev1.Service)
	if name := PodsService(service); name != "" {
		return []string{service.Namespace + "/" + name}, nil
	}
	return nil, nil
}
