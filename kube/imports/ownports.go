package imports

import (
	"maps"
	"net/netip"
	"slices"

	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/keptname"
)

// A pod may lack a named target port, as the old pods do while a Deployment gains a port. Kubernetes lists it in a slice without
// that port. An export cannot say so, and gives the pod the Service's own number, at which it does not listen. For the cluster's
// own pods the slices are at hand, so their import leaves that port out.

// byOwnService indexes the EndpointSlices of ordinary Services by "NAMESPACE/NAME".
const byOwnService = "federator.dev/own-service"

func ownServiceOf(object any) (*discoveryv1.EndpointSlice, catalog.ServiceName) {
	s, ok := object.(*discoveryv1.EndpointSlice)
	if !ok || s.Labels[discoveryv1.LabelServiceName] == "" || s.Labels[LabelImport] != "" {
		return nil, catalog.ServiceName{}
	}
	return s, catalog.ServiceName{Namespace: s.Namespace, Name: keptname.ServiceOf(s)}
}

func ownServiceIndexKeys(object any) ([]string, error) {
	if s, name := ownServiceOf(object); s != nil {
		return []string{name.String()}, nil
	}
	return nil, nil
}

func hasPort(s *discoveryv1.EndpointSlice, name string) bool {
	return slices.ContainsFunc(s.Ports, func(p discoveryv1.EndpointPort) bool { return value(p.Name) == name && p.Port != nil })
}

func lacksAnyPort(s *discoveryv1.EndpointSlice, ports []catalog.Port) bool {
	return len(s.Endpoints) > 0 && slices.ContainsFunc(ports, func(p catalog.Port) bool { return !hasPort(s, p.Name) })
}

// sliceChanged returns the services to plan again because of a slice that lacks a port. The export does not always change with it.
func (o *ownPods) sliceChanged(object any) (changed []catalog.ServiceName) {
	s, owner := ownServiceOf(object)
	if s == nil {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if set := o.set(owner); set != nil && lacksAnyPort(s, set.Ports) {
		return o.invalidate(owner)
	}
	return nil
}

// withOpenPorts returns the endpoints of a local set, with the number 0 for each port that one of them lacks.
func (o *ownPods) withOpenPorts(set *catalog.EndpointSet) []catalog.Endpoint {
	found := o.exportedSlices(set.Service)
	if !slices.ContainsFunc(found, func(s *discoveryv1.EndpointSlice) bool { return lacksAnyPort(s, set.Ports) }) {
		return set.Endpoints
	}
	listedIn := map[netip.Addr][]*discoveryv1.EndpointSlice{}
	for _, s := range found {
		for i := range s.Endpoints {
			address := addressOf(&s.Endpoints[i])
			listedIn[address] = append(listedIn[address], s)
		}
	}
	endpoints := slices.Clone(set.Endpoints)
	for i := range endpoints {
		e := &endpoints[i]
		ports := map[string]uint16{}
		maps.Copy(ports, e.Ports)
		for _, p := range set.Ports {
			if !slices.ContainsFunc(listedIn[e.Address], func(s *discoveryv1.EndpointSlice) bool { return hasPort(s, p.Name) }) {
				ports[p.Name] = 0
			}
		}
		e.Ports = ports
	}
	return endpoints
}
