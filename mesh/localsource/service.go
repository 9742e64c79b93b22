package localsource

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/mesh/localcatalog"
)

const (
	// sliceController is the manager of the EndpointSlices that a selector produces.
	sliceController = "endpointslice-controller.k8s.io"
	// otherProxyLabel marks a Service that another proxy than kube-proxy implements.
	otherProxyLabel = "service.kubernetes.io/service-proxy-name"
)

func byName(a, b *discoveryv1.EndpointSlice) int { return strings.Compare(a.Name, b.Name) }

func convertService(service *corev1.Service, endpointSlices []*discoveryv1.EndpointSlice) localcatalog.Service {
	spec := &service.Spec
	out := localcatalog.Service{
		Name:            catalog.ServiceName{Namespace: service.Namespace, Name: service.Name},
		Addresses:       parseAddresses(spec.ClusterIPs...),
		FiltersExternal: len(spec.LoadBalancerSourceRanges) > 0 || service.Annotations[corev1.AnnotationLoadBalancerSourceRangesKey] != "",
		Selector:        keptname.OwnSelector(service),
		Affinity:        spec.SessionAffinity == corev1.ServiceAffinityClientIP,
	}
	out.NodeChooses = out.Affinity
	for _, p := range spec.Ports {
		if isTCP(p.Protocol) {
			port := localcatalog.Port{Name: p.Name, AppProtocol: valueOf(p.AppProtocol), Number: uint16(p.Port)}
			port.Target = uint16(p.TargetPort.IntVal)
			port.TargetName = p.TargetPort.StrVal
			out.Ports = append(out.Ports, port)
		}
	}
	imported := catalog.ServiceName{Namespace: service.Namespace, Name: service.Labels[imports.LabelImport]}
	if imported.Name != "" && service.Name == imports.DerivedName(imported) {
		out.Imports = imported.Name
		return out
	}
	out.External = externalAddresses(service, out.Addresses)
	// The slices of a kept name do not say which endpoints have a sidecar, so only the federation's catalog may lead to those.
	out.Overflows = slices.ContainsFunc(endpointSlices, func(s *discoveryv1.EndpointSlice) bool {
		return keptname.Wrote(s) && slices.ContainsFunc(s.Endpoints, isAdded)
	})
	endpointSlices = slices.DeleteFunc(slices.Clone(endpointSlices), keptname.Wrote)
	_, otherProxy := service.Labels[otherProxyLabel]
	// The API server must stay reachable when its endpoints change while no replica runs.
	out.NodeChooses = out.NodeChooses || otherProxy || out.Name == localcatalog.APIServer() ||
		valueOf(spec.InternalTrafficPolicy) == corev1.ServiceInternalTrafficPolicyLocal ||
		spec.TrafficDistribution != nil || slices.ContainsFunc(endpointSlices, hasHints)
	for _, slice := range endpointSlices {
		out.Endpoints = appendEndpoints(out.Endpoints, slice)
	}
	return out
}

func valueOf[T any](optional *T) (value T) {
	if optional != nil {
		value = *optional
	}
	return value
}

func isTCP(p corev1.Protocol) bool { return cmp.Or(p, corev1.ProtocolTCP) == corev1.ProtocolTCP }

// parseAddresses leaves out what is no address, such as the "None" of a headless Service.
func parseAddresses(written ...string) (addresses []netip.Addr) {
	for _, text := range written {
		if address, err := netip.ParseAddr(text); err == nil && address.Zone() == "" {
			addresses = append(addresses, address.Unmap())
		}
	}
	return addresses
}

// externalAddresses returns those that kube-proxy forwards. It does so only for the families of the cluster IPs,
// and leaves the address of a load balancer in proxy mode to that load balancer.
func externalAddresses(service *corev1.Service, clusterIPs []netip.Addr) []netip.Addr {
	external := parseAddresses(service.Spec.ExternalIPs...)
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		if valueOf(ingress.IPMode) != corev1.LoadBalancerIPModeProxy {
			external = append(external, parseAddresses(ingress.IP)...)
		}
	}
	external = slices.DeleteFunc(external, func(a netip.Addr) bool {
		return !slices.ContainsFunc(clusterIPs, func(own netip.Addr) bool { return own.Is4() == a.Is4() })
	})
	slices.SortFunc(external, netip.Addr.Compare)
	return slices.Compact(external)
}

// isAdded reports whether an entry of a kept name's slice is ready, and is no pod of this cluster.
func isAdded(e discoveryv1.Endpoint) bool { return e.TargetRef == nil && valueOf(e.Conditions.Ready) }

func hasHints(slice *discoveryv1.EndpointSlice) bool {
	return slices.ContainsFunc(slice.Endpoints, func(e discoveryv1.Endpoint) bool { return e.Hints != nil })
}

func appendEndpoints(endpoints []localcatalog.Endpoint, slice *discoveryv1.EndpointSlice) []localcatalog.Endpoint {
	if slice.AddressType == discoveryv1.AddressTypeFQDN {
		return endpoints
	}
	ports := map[string]uint16{}
	for _, p := range slice.Ports {
		if number := valueOf(p.Port); isTCP(valueOf(p.Protocol)) && number > 0 && number <= math.MaxUint16 {
			ports[valueOf(p.Name)] = uint16(number)
		}
	}
	for _, e := range slice.Endpoints {
		addresses := parseAddresses(e.Addresses[:min(1, len(e.Addresses))]...) // Kubernetes defines only the first
		if len(addresses) == 0 {
			continue
		}
		next := localcatalog.Endpoint{Address: addresses[0], Ports: ports, State: stateOf(e.Conditions)}
		if e.TargetRef != nil && slice.Labels[discoveryv1.LabelManagedBy] == sliceController {
			next.Pod = string(e.TargetRef.UID)
		}
		endpoints = append(endpoints, next)
	}
	return endpoints
}

// stateOf reads the conditions as kube-proxy does. The EndpointSlice controller has already applied
// publishNotReadyAddresses.
func stateOf(c discoveryv1.EndpointConditions) localcatalog.State {
	switch {
	case c.Ready == nil || *c.Ready:
		return localcatalog.Ready
	case (c.Serving == nil || *c.Serving) && valueOf(c.Terminating):
		return localcatalog.Terminating
	}
	return localcatalog.NotReady
}
