package machinecatalog

import (
	"cmp"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/tenancy"
	"github.com/federator/federator/internal/sidecar"
)

// servers knows whose requests reach the endpoints of a service: its own, and those of the services in its namespace
// whose routes lead to it. The policies of all of them govern a machine's ports.
type servers struct {
	byParent  map[catalog.ServiceName][]routedPort
	byBackend map[catalog.ServiceName][]routedPort
}

// routedPort says that the requests to a port of a service reach a port of a backend, which may be that service.
type routedPort struct {
	from    sidecar.Use
	backend catalog.ServiceName
	port    catalog.Port
	// isOnly is true if a cluster has no other port of the backend.
	isOnly bool
}

func newServers() servers {
	return servers{byParent: map[catalog.ServiceName][]routedPort{}, byBackend: map[catalog.ServiceName][]routedPort{}}
}

// set reads a service, which may be nil, and returns the machines whose ports have changed.
func (x *servers) set(parent catalog.ServiceName, s *catalog.Service) (changed []sidecar.PodName) {
	var next []routedPort
	if s != nil {
		for _, use := range tenancy.GovernedUses(s) {
			next = append(next, routedPortsOf(parent, use)...)
		}
	}
	old := x.byParent[parent]
	if slices.Equal(old, next) {
		return nil
	}
	for _, r := range old {
		put(x.byBackend, r.backend, slices.DeleteFunc(x.byBackend[r.backend], func(other routedPort) bool { return other == r }))
	}
	for _, r := range next {
		x.byBackend[r.backend] = append(x.byBackend[r.backend], r)
	}
	put(x.byParent, parent, next)
	for _, r := range slices.Concat(old, next) {
		changed = append(changed, sidecar.PodName{Namespace: r.backend.Namespace, Name: sidecar.MachinePod(r.backend.Name)})
	}
	return changed
}

// routedPortsOf returns a port of a backend, and what each cluster has in its place, which may differ in name or number.
func routedPortsOf(parent catalog.ServiceName, use catalog.PortUse) []routedPort {
	merged := routedPort{from: sidecar.Use{Service: parent, Port: use.Port}, backend: use.Version.Name, port: use.VersionPort}
	all := []routedPort{merged}
	for _, b := range use.Version.Backends {
		i := slices.IndexFunc(b.Set.Ports, func(p catalog.Port) bool { return p.Name == merged.port.Name })
		if i < 0 {
			i = slices.IndexFunc(b.Set.Ports, func(p catalog.Port) bool { return p.Number == merged.port.Number })
		}
		if i < 0 || b.Set.Ports[i].Protocol != catalog.TCP {
			continue
		}
		own := merged
		own.port = b.Set.Ports[i]
		own.isOnly = len(b.Set.Ports) == 1
		if !slices.Contains(all, own) {
			all = append(all, own)
		}
	}
	return all
}

func put(m map[catalog.ServiceName][]routedPort, name catalog.ServiceName, ports []routedPort) {
	m[name] = ports
	if len(ports) == 0 {
		delete(m, name)
	}
}

// usesOf returns, in order, the ports of services that govern a port which a machine declares for its service. routed are
// those that lead to the service, and isOnly is true if the machine declares no other port.
//
// An endpoint may have another number for a port of its service, so the name counts as well as the number. A machine's
// only port is also accepted under any name, if the service has only one port in its cluster. The service need not exist
// yet: its policies then apply to the declared port, and so the port is never open before them.
func usesOf(service catalog.ServiceName, routed []routedPort, declared catalog.Port, isOnly bool) (uses []sidecar.Use) {
	for _, r := range routed {
		if r.port.Number == declared.Number || r.port.Name == declared.Name || isOnly && r.isOnly {
			uses = append(uses, r.from)
		}
	}
	if !slices.ContainsFunc(uses, func(u sidecar.Use) bool { return u.Service == service }) {
		uses = append(uses, sidecar.Use{Service: service, Port: declared})
	}
	slices.SortFunc(uses, func(a, b sidecar.Use) int {
		return cmp.Or(a.Service.Compare(b.Service), cmp.Compare(a.Port.Number, b.Port.Number), cmp.Compare(a.Port.Name, b.Port.Name))
	})
	return slices.Compact(uses)
}
