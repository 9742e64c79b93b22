package imports

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/util/intstr"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

// portNames returns the port names for the derived Service and its EndpointSlices. Clusters may export a mix of named and
// unnamed ports, which a Service must not have, so an unnamed port is named after its number.
func portNames(ports []catalog.Port) []string {
	names := lists.Map(ports, func(p catalog.Port) string { return p.Name })
	for i, p := range ports {
		if p.Name != "" || len(ports) == 1 {
			continue
		}
		name := fmt.Sprintf("port-%d", p.Number)
		for slices.Contains(names, name) {
			name += "x"
		}
		names[i] = name
	}
	return names
}

// exposed is one port of a service as a cluster exposes it.
type exposed struct {
	index int // the index in the service's ports
	port  catalog.Port
}

// exposedBy returns which of the service's ports a cluster exposes.
func exposedBy(set *catalog.EndpointSet, ports []catalog.Port) []exposed {
	out := make([]exposed, 0, len(ports))
	for i, p := range ports {
		if port, ok := set.Exposes(p); ok {
			out = append(out, exposed{i, port})
		}
	}
	return out
}

// portClass is a group of ports that the same clusters expose. Its endpoints are resolved among
// those clusters only.
type portClass struct {
	ports   []int // indexes of the service's ports
	service *catalog.Service
	// split is the number of the class's only port if that port has a weighted split between versions, and otherwise 0.
	split uint16
	// directOnly is true if gateways cannot carry the ports.
	directOnly bool
}

// classesByExposure groups the service's ports, with the most widely exposed first. A headless
// service has one class, because its clients look up the ports themselves.
func (in *Input) classesByExposure() []portClass {
	s := in.Service
	allPorts := portClass{service: s}
	for i := range s.Ports {
		allPorts.ports = append(allPorts.ports, i)
	}
	if s.Headless || len(s.Backends) < 2 || len(s.Ports) == 0 {
		return []portClass{allPorts}
	}
	exposers := make([][]int, len(s.Ports)) // indexes of backends
	for b := range s.Backends {
		for _, x := range exposedBy(s.Backends[b].Set, s.Ports) {
			exposers[x.index] = append(exposers[x.index], b)
		}
	}
	var out []portClass
	var exposersOfClass [][]int // parallel to out
	for i, backends := range exposers {
		at := slices.IndexFunc(exposersOfClass, func(have []int) bool { return slices.Equal(have, backends) })
		if at < 0 {
			at = len(out)
			exposersOfClass = append(exposersOfClass, backends)
			out = append(out, portClass{service: withBackends(s, backends)})
		}
		out[at].ports = append(out[at].ports, i)
	}
	slices.SortStableFunc(out, func(a, b portClass) int { return len(b.service.Backends) - len(a.service.Backends) })
	return out
}

// slicesWith returns the slices that have any of the ports at the given indexes.
func slicesWith(have []*discoveryv1.EndpointSlice, ports []catalog.Port, indexes []int) (out []*discoveryv1.EndpointSlice) {
	names := portNames(ports)
	for _, s := range have {
		if slices.ContainsFunc(s.Ports, func(p discoveryv1.EndpointPort) bool {
			at := slices.Index(names, value(p.Name))
			return at >= 0 && slices.Contains(indexes, at)
		}) {
			out = append(out, s)
		}
	}
	return out
}

// withBackends returns a copy of the service with only these backends.
func withBackends(s *catalog.Service, backends []int) *catalog.Service {
	if len(backends) == len(s.Backends) {
		return s
	}
	out := *s
	out.Backends = nil
	for _, b := range backends {
		out.Backends = append(out.Backends, s.Backends[b])
	}
	return &out
}

// slicePorts are the ports of an EndpointSlice whose endpoints have these numbers.
func slicePorts(in *Input, names []string, exposes []exposed, numbers []uint16) []discoveryv1.EndpointPort {
	out := make([]discoveryv1.EndpointPort, len(exposes))
	for i, x := range exposes {
		p := in.Service.Ports[x.index]
		out[i] = discoveryv1.EndpointPort{
			Name: &names[x.index], Protocol: new(corev1.Protocol(p.Protocol)), Port: new(int32(numbers[i])),
			AppProtocol: appProtocol(p),
		}
	}
	return out
}

func servicePorts(ports []catalog.Port) []corev1.ServicePort {
	names := portNames(ports)
	out := make([]corev1.ServicePort, len(ports))
	for i, p := range ports {
		out[i] = corev1.ServicePort{
			Name: names[i], Protocol: corev1.Protocol(p.Protocol), Port: int32(p.Number),
			TargetPort: intstr.FromInt32(int32(p.Number)), AppProtocol: appProtocol(p),
		}
	}
	return out
}

func importPorts(ports []catalog.Port) []mcsv1beta1.ServicePort {
	out := make([]mcsv1beta1.ServicePort, len(ports))
	for i, p := range ports {
		out[i] = mcsv1beta1.ServicePort{
			Name: p.Name, Protocol: corev1.Protocol(p.Protocol), Port: int32(p.Number), AppProtocol: appProtocol(p),
		}
	}
	return out
}

// appProtocol returns nil for a value that the API server would reject. A services file can
// contain any value.
func appProtocol(p catalog.Port) *string {
	if len(content.IsLabelKey(p.AppProtocol)) > 0 {
		return nil
	}
	return &p.AppProtocol
}

func optional(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
