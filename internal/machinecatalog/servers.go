package machinecatalog

import (
	"cmp"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/sidecar"
	"github.com/federator/federator/internal/tenancy"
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
}

func newServers() servers {
	return servers{byParent: map[catalog.ServiceName][]routedPort{}, byBackend: map[catalog.ServiceName][]routedPort{}}
}

// set reads a service, which may be nil, and returns the machines whose ports have changed.
func (x *servers) set(parent catalog.ServiceName, s *catalog.Service) (changed []sidecar.PodName) {
	var next []routedPort
	if s != nil {
		for _, use := range tenancy.GovernedUses(s) {
			next = append(next, routedPort{sidecar.Use{Service: parent, Port: use.Port}, use.Version.Name, use.VersionPort})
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

func put(m map[catalog.ServiceName][]routedPort, name catalog.ServiceName, ports []routedPort) {
	m[name] = ports
	if len(ports) == 0 {
		delete(m, name)
	}
}

// uses returns, in order, the ports of services that govern a port which a machine declares for its service.
//
// An endpoint may have another number for a named port of its service, so the name counts as well as the number. The
// service need not exist yet: its policies then apply to the declared port, and so the port is never open before them.
func (x *servers) uses(service catalog.ServiceName, declared catalog.Port) (uses []sidecar.Use) {
	for _, r := range x.byBackend[service] {
		if r.port.Number == declared.Number || r.port.Name != "" && r.port.Name == declared.Name {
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
