// Package keptname decides how the ordinary name of an exported Service, NAME.NAMESPACE.svc.cluster.local, follows the
// federation. The exporter, the import writer, the sidecars' catalog and the command line share that decision.
//
//	ServiceExport ─┐            ┌─> kube/exports: publishes the form, so that drills in every region know it
//	Service ───────┴─> Decide ──┴─> kube/imports: writes EndpointSlices for the Service itself ─> kube-proxy, ingress controllers
//
// federator writes to the Service only in the full form, and only while calls must leave its pods; see hold.go.
package keptname

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog"
)

const (
	// Annotation, on a ServiceExport, asks for a form of [catalog.KeptName].
	Annotation = "federator.dev/keep-name"
	// SameDataAnnotation, on a ServiceExport, confirms that any cluster may serve the calls of a Service whose pods store data.
	SameDataAnnotation = "federator.dev/same-data"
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
	ReasonKeyRemoved  = "KeyRemoved"
	ReasonNoFailover  = "NoFailover"
	ReasonForbidden   = "OwnPodsForbidden"
)

// Decision says what happens to the name of one Service. It is zero if the export does not ask to keep the name.
type Decision struct {
	// Form is the form in effect. It is empty if the request is refused.
	Form catalog.KeptName
	// Reason and Message are those of [Condition].
	Reason, Message string
}

// Asked reports whether the export asks to keep the name.
func (d Decision) Asked() bool { return d.Reason != "" }

// Decide returns the decision for a Service. annotations are those of its ServiceExport, own are its EndpointSlices, and pods is
// its [PodsService] or nil.
func Decide(annotations map[string]string, service, pods *corev1.Service, own []*discoveryv1.EndpointSlice) (d Decision) {
	value, asked := annotations[Annotation]
	if !asked || service == nil {
		return d
	}
	form := catalog.KeptName(value)
	if d.Reason, d.Message = refusal(form, service); d.Reason != "" {
		return d
	}
	d.Form, d.Reason = catalog.KeptOverflow, ReasonOverflow
	d.Message = "the name also leads to other clusters while too few of its own pods are ready"
	// The key empties the slices of Kubernetes' controller, and no others.
	stays := func(s *discoveryv1.EndpointSlice) bool {
		return len(s.Endpoints) > 0 && !Wrote(s) && (s.Labels[discoveryv1.LabelManagedBy] != sliceController || !SelectsPods(service))
	}
	harm := whyNeverHeld(service)
	switch {
	case form != catalog.KeptFull:
		d.Message += "; drills and evacuations do not move its calls"
	case slices.ContainsFunc(own, stays):
		d.Message += "; the full form cannot take calls from the EndpointSlices that no selector manages, so delete those"
	case !SelectsPods(service):
		d.Form, d.Reason = catalog.KeptFull, ReasonFull
		d.Message = "federator writes all endpoints of the name"
	case harm != "":
		d.Message += "; drills, evacuations and policies do not move its calls, because federator would have to change its selector, and " + harm
	case WasHeld(pods) && !IsHeld(service):
		d.Form, d.Reason = catalog.KeptYielded, ReasonKeyRemoved
		d.Message = "calls should leave the own pods, but " + catalog.KeyRemoved + fluxNote(service) +
			"; the next drill or evacuation tries again, and so does deleting the Service " + pods.Name
	default:
		d.Form, d.Reason = catalog.KeptFull, ReasonFull
		d.Message += "; while a drill, an evacuation or a policy moves its calls, federator adds the key " + Key + " to its selector"
		d.Message += fluxNote(service)
	}
	d.Message += outsideNote(service)
	return d
}

// refusal returns why a name cannot be kept, or empty strings.
func refusal(form catalog.KeptName, service *corev1.Service) (reason, message string) {
	spec := &service.Spec
	switch {
	case form != catalog.KeptOverflow && form != catalog.KeptFull:
		return ReasonInvalid, fmt.Sprintf("the annotation %s is %.40q; set it to %s or %s", Annotation, form, catalog.KeptOverflow, catalog.KeptFull)
	case service.Namespace == metav1.NamespaceDefault && service.Name == "kubernetes":
		return ReasonUnsupported, "the name of the API server must not lead to another cluster"
	case spec.ClusterIP == corev1.ClusterIPNone:
		return ReasonUnsupported, "the Service is headless, so its clients would take the pods of other clusters for its members; " +
			"use its clusterset name"
	case spec.PublishNotReadyAddresses:
		return ReasonUnsupported, "the Service has publishNotReadyAddresses, so its failed pods would keep their calls; remove that field"
	case spec.InternalTrafficPolicy != nil && *spec.InternalTrafficPolicy == corev1.ServiceInternalTrafficPolicyLocal:
		return ReasonUnsupported, "the Service has internalTrafficPolicy Local, so no node would use another cluster's pods; set it to Cluster"
	case form == catalog.KeptFull && spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal:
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
	case hasPodTargets(service):
		return "; its outside traffic does not fail over, because " + PodTargets
	case spec.Type == corev1.ServiceTypeLoadBalancer || spec.Type == corev1.ServiceTypeNodePort || len(spec.ExternalIPs) > 0:
		return "; its outside traffic goes to other clusters too"
	}
	return ""
}

// Wrote reports whether federator wrote a slice for a kept name.
func Wrote(s *discoveryv1.EndpointSlice) bool { return s.Labels[Label] != "" }
