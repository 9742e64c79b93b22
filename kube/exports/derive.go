package exports

import (
	"cmp"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/internal/brief"
)

// Origin is the value of [catalog.EndpointSet.Source] for sets from Kubernetes.
const Origin = kubenames.Origin

// The limits for one service in one cluster. The region's Raft state enforces the same limits.
const (
	maxEndpoints = 10_000
	maxPorts     = 128
	// maxProtocol is the longest appProtocol that regions replicate. Kubernetes allows up to
	// 317 bytes.
	maxProtocol = 253
)

// The reasons of a [Verdict] besides those of the Multi-Cluster Services API.
const ReasonTooManyPorts = "TooManyPorts"

// Whole is the message of a [Verdict] on an export from which nothing was omitted.
const Whole = "the Service is exported"

// defaultAffinity is Kubernetes' default timeout of a session affinity, in seconds.
const defaultAffinity = 10800

// Verdict is the result of processing one ServiceExport. It determines the export's Valid condition.
type Verdict struct {
	// Service is the namespace and name of the export, and of what it exports.
	Service catalog.ServiceName
	// UID and Generation identify the version of the export that was processed.
	UID        types.UID
	Generation int64
	// Valid is true if the service is published to the federation.
	Valid bool
	// Reason is "Valid", "NoService", "InvalidServiceType" or "TooManyPorts".
	Reason string
	// Message explains why the export is invalid, or what was omitted from it.
	Message string
}

// serviceObjects are the objects from which one endpoint set is derived.
type serviceObjects struct {
	cluster string
	export  *mcs.ServiceExport
	service *corev1.Service // nil if the Service does not exist
	slices  []*discoveryv1.EndpointSlice
	// podsService is the [keptname.PodsService], or nil. Its slices are among those above.
	podsService *corev1.Service
	// zone is the zone of a node, "" if it is not known.
	zone func(node string) string
	// sidecar returns the value of [catalog.Endpoint.Sidecar]. It is nil unless sidecars are enabled.
	sidecar func(*catalog.Endpoint, *sliceEndpoint) string
}

// derive returns the endpoint set for a service, or nil if the export is invalid. The result
// does not depend on the order of the inputs.
func derive(in serviceObjects) (*catalog.EndpointSet, Verdict) {
	name := catalog.ServiceName{Namespace: in.export.Namespace, Name: in.export.Name}
	v := Verdict{Service: name, UID: in.export.UID, Generation: in.export.Generation}
	v.Reason, v.Message = invalidReason(name, in.service)
	if v.Reason != "" {
		return nil, v
	}
	set := &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: in.cluster, Service: name}, Source: Origin,
		Headless:        in.service.Spec.ClusterIP == corev1.ClusterIPNone,
		Ports:           portsOf(in.service),
		CreatedAt:       in.export.CreationTimestamp.UTC(),
		AffinitySeconds: affinityOf(in.service),
	}
	var omitted omissions
	set.Properties = propertiesOf(in.export, in.service, &omitted)
	set.Identities = identitiesOf(in.export, &omitted)
	checkRoutesAnnotation(in.export, &omitted)
	setKeptName(set, in)
	for i := range set.Ports {
		if len(set.Ports[i].AppProtocol) > maxProtocol {
			set.Ports[i].AppProtocol = ""
			omitted.protocols++
		}
	}
	set.Endpoints = mergeEndpoints(in, set, &omitted)
	v.Valid, v.Reason, v.Message = true, string(mcs.ServiceExportReasonValid), omitted.message()
	return set, v
}

// invalidReason returns why a Service cannot be exported, or empty strings if it can.
func invalidReason(name catalog.ServiceName, service *corev1.Service) (reason, message string) {
	switch {
	case service == nil:
		return string(mcs.ServiceExportReasonNoService), fmt.Sprintf("there is no Service %s; it is exported as soon as there is one", name)
	case service.Spec.Type == corev1.ServiceTypeExternalName:
		return string(mcs.ServiceExportReasonInvalidServiceType),
			"a Service of type ExternalName has no endpoints; export a Service of type ClusterIP, NodePort or LoadBalancer"
	case len(service.Spec.Ports) > maxPorts:
		return ReasonTooManyPorts,
			fmt.Sprintf("the Service has %d ports, expected at most %d; split it into several Services", len(service.Spec.Ports), maxPorts)
	}
	return "", ""
}

func portsOf(service *corev1.Service) []catalog.Port {
	var ports []catalog.Port
	for _, p := range service.Spec.Ports {
		port := catalog.Port{Name: p.Name, Number: uint16(p.Port), Protocol: cmp.Or(catalog.Protocol(p.Protocol), catalog.TCP)}
		if p.AppProtocol != nil {
			port.AppProtocol = *p.AppProtocol
		}
		ports = append(ports, port)
	}
	return ports
}

func affinityOf(service *corev1.Service) uint32 {
	if service.Spec.SessionAffinity != corev1.ServiceAffinityClientIP {
		return 0
	}
	c := service.Spec.SessionAffinityConfig
	if c == nil || c.ClientIP == nil || c.ClientIP.TimeoutSeconds == nil {
		return defaultAffinity
	}
	return uint32(min(max(*c.ClientIP.TimeoutSeconds, 1), catalog.MaxAffinitySeconds))
}

// omissions counts the parts of a valid export that are omitted or changed.
//
// An export omits EndpointSlices of type FQDN, loopback and multicast addresses, the highest addresses beyond maxEndpoints, an
// appProtocol that is too long, and the labels and annotations that package catalog reserves or finds invalid or too many.
type omissions struct {
	fqdnSlices int // slices with names instead of addresses
	addresses  int // endpoints without a usable address
	partial    int // endpoints that miss a port of the service
	total      int // the number of endpoints, if it exceeds the limit
	// keys are the omitted labels, annotations and identities, each with the reason.
	keys []string
	// local is true if the internal traffic policy is Local.
	local     bool
	protocols int // application protocols of ports that are too long
}

func (o *omissions) message() string {
	parts := []string{Whole}
	note := func(n int, format string, args ...any) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	note(o.fqdnSlices, "%d EndpointSlice(s) of type FQDN are left out: an endpoint needs an address", o.fqdnSlices)
	note(o.addresses, "%d endpoint(s) are left out: their address is not a routable unicast address", o.addresses)
	note(o.total, "it has %d endpoints, expected at most %d: those with the highest addresses are left out", o.total, maxEndpoints)
	note(o.protocols, "%d appProtocol(s) of more than %d bytes are left out", o.protocols, maxProtocol)
	note(o.partial, "%d endpoint(s) do not listen on every port of the Service", o.partial)
	note(len(o.keys), "not exported: %s", brief.List(o.keys, maxListedKeys))
	if o.local {
		parts = append(parts, "internalTrafficPolicy Local is recorded in the ServiceImports but not enforced: "+
			"the clusterset IP also routes to endpoints on other nodes")
	}
	return strings.Join(parts, "; ")
}
