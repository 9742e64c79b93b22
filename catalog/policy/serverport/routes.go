package serverport

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
)

// Use is a port of a service, whose policies govern the port of a sidecar.
type Use struct {
	Service catalog.ServiceName
	Port    catalog.Port
}

// SortUses sorts a list and removes its repetitions.
func SortUses(uses []Use) []Use {
	slices.SortFunc(uses, func(a, b Use) int {
		return cmp.Or(
			a.Service.Compare(b.Service),
			cmp.Compare(a.Port.Number, b.Port.Number),
			cmp.Compare(a.Port.Name, b.Port.Name),
			cmp.Compare(a.Port.AppProtocol, b.Port.AppProtocol),
		)
	})
	return slices.Compact(uses)
}

// Route is a governing [Link] without its endpoints, so it stays the same when those change.
type Route struct {
	From    Use
	Backend catalog.ServiceName
	Port    catalog.Port
	// isOnly is true if a cluster has no other port of the backend.
	isOnly bool
}

func (l Link) route() Route {
	return Route{From: Use{l.Parent.Name, l.Port}, Backend: l.Version.Name, Port: l.VersionPort}
}

// RoutesToPods returns the routes of a service that end in a cluster. It leaves out those from a port to itself, because
// the pods of a Service are found by its selector. s may be nil.
func RoutesToPods(s *catalog.Service, cluster string) (routes []Route) {
	if s == nil || len(s.Versions) == 0 {
		return nil
	}
	for _, link := range Governed(s) {
		itself := !link.IsBackend() && link.VersionPort.Number == link.Port.Number
		if !itself && slices.ContainsFunc(link.Version.Backends, func(b catalog.Backend) bool { return b.Set.Cluster == cluster }) {
			routes = append(routes, link.route())
		}
	}
	return routes
}

// RoutesToMachines returns all routes of a service, which may be nil. Each is repeated with what a cluster has in place
// of the backend's port, which may differ in name or number.
func RoutesToMachines(s *catalog.Service) (routes []Route) {
	for _, link := range Governed(s) {
		merged := link.route()
		first := len(routes)
		routes = append(routes, merged)
		for _, b := range link.Version.Backends {
			i := slices.IndexFunc(b.Set.Ports, func(p catalog.Port) bool { return p.Name == merged.Port.Name })
			if i < 0 {
				i = slices.IndexFunc(b.Set.Ports, func(p catalog.Port) bool { return p.Number == merged.Port.Number })
			}
			if i < 0 || b.Set.Ports[i].Protocol != catalog.TCP {
				continue
			}
			own := Route{From: merged.From, Backend: merged.Backend, Port: b.Set.Ports[i], isOnly: len(b.Set.Ports) == 1}
			if !slices.Contains(routes[first:], own) {
				routes = append(routes, own)
			}
		}
	}
	return routes
}

// UsesOfMachine returns, in order, the uses of a port that a machine declares for its service. routes are those that
// lead to the service, and isOnly is true if the machine declares no other port.
//
// An endpoint may have another number for a port of its service, so the name counts as well as the number. A machine's
// only port is also accepted under any name, if the service has only one port in its cluster. The service need not exist
// yet: its policies then apply to the declared port, and so the port is never open before them.
func UsesOfMachine(service catalog.ServiceName, routes []Route, declared catalog.Port, isOnly bool) (uses []Use) {
	for _, r := range routes {
		if r.Port.Number == declared.Number || r.Port.Name == declared.Name || isOnly && r.isOnly {
			uses = append(uses, r.From)
		}
	}
	if !slices.ContainsFunc(uses, func(u Use) bool { return u.Service == service }) {
		uses = append(uses, Use{service, declared})
	}
	return SortUses(uses)
}

// Routes finds routes by their backend. K names a parent. The zero value is empty.
type Routes[K comparable] struct {
	byParent map[K][]Route
	parents  map[catalog.ServiceName]map[K]bool
}

// Set replaces the routes of a parent, and returns the backends whose routes may have changed.
func (x *Routes[K]) Set(parent K, next []Route) (changed []catalog.ServiceName) {
	old := x.byParent[parent]
	if slices.Equal(old, next) {
		return nil
	}
	if x.byParent == nil {
		x.byParent = map[K][]Route{}
		x.parents = map[catalog.ServiceName]map[K]bool{}
	}
	delete(x.byParent, parent)
	for _, r := range old {
		changed = append(changed, r.Backend)
		delete(x.parents[r.Backend], parent)
		if len(x.parents[r.Backend]) == 0 {
			delete(x.parents, r.Backend)
		}
	}
	for _, r := range next {
		changed = append(changed, r.Backend)
		if x.parents[r.Backend] == nil {
			x.parents[r.Backend] = map[K]bool{}
		}
		x.parents[r.Backend][parent] = true
		x.byParent[parent] = next
	}
	return changed
}

// Parents returns the parents that have routes.
func (x *Routes[K]) Parents() iter.Seq[K] { return maps.Keys(x.byParent) }

// To returns the routes that lead to a backend, in no order.
func (x *Routes[K]) To(backend catalog.ServiceName) (routes []Route) {
	for parent := range x.parents[backend] {
		for _, r := range x.byParent[parent] {
			if r.Backend == backend {
				routes = append(routes, r)
			}
		}
	}
	return routes
}
