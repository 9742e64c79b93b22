package localcatalog

import (
	"maps"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// objectIndex holds the routes, grants, traffic policies and telemetry policies, and finds the Services that
// each affects.
type objectIndex struct {
	fromCluster, fromAdmins set[*traffic.Object]
	// bySubject has routes by their parents, and policies by the services that they target.
	bySubject, byBackend index[traffic.Name, *traffic.Object]
	// routes has routes by their names, and routePolicies the policies that target those names.
	routes, routePolicies index[traffic.Name, *traffic.Object]
	// grants and namespacePolicies are indexed by their namespace.
	grants, namespacePolicies index[string, *traffic.Object]
}

func newObjectIndex() objectIndex {
	return objectIndex{
		bySubject:         index[traffic.Name, *traffic.Object]{},
		byBackend:         index[traffic.Name, *traffic.Object]{},
		routes:            index[traffic.Name, *traffic.Object]{},
		routePolicies:     index[traffic.Name, *traffic.Object]{},
		grants:            index[string, *traffic.Object]{},
		namespacePolicies: index[string, *traffic.Object]{},
	}
}

// replaceObjects replaces the objects of one origin.
func (c *Catalog) replaceObjects(held *set[*traffic.Object], objects []*traffic.Object) {
	next := make(set[*traffic.Object], len(objects))
	for _, o := range objects {
		next.add(o)
		if !held.has(o) {
			c.linkObject(o, true)
		}
	}
	for o := range *held {
		if !next.has(o) {
			c.linkObject(o, false)
		}
	}
	*held = next
}

func (c *Catalog) linkObject(o *traffic.Object, present bool) {
	x := &c.objects
	c.markSubjects(o)
	for _, name := range o.Subjects() {
		x.bySubject.link(name, o, present)
	}
	for _, name := range o.BackendNames() {
		x.byBackend.link(name, o, present)
	}
	for _, name := range o.TargetRoutes() {
		x.routePolicies.link(name, o, present)
		for route := range x.routes[name] {
			c.markSubjects(route)
		}
	}
	switch {
	case o.Route != nil:
		x.routes.link(traffic.Name{Namespace: o.Namespace, Name: o.Name}, o, present)
	case o.CoversNamespace():
		x.namespacePolicies.link(o.Namespace, o, present)
	case o.Grant != nil:
		x.grants.link(o.Namespace, o, present)
		for backend := range x.byBackend {
			if backend.Namespace == o.Namespace {
				c.markParents(catalog.ServiceName(backend))
			}
		}
	}
}

func (c *Catalog) markSubjects(o *traffic.Object) {
	for _, name := range o.Subjects() {
		c.stale.traffic.add(catalog.ServiceName(name))
	}
	if o.CoversNamespace() {
		for s := range c.byNamespace[o.Namespace] {
			c.stale.traffic.add(s.Name)
		}
	}
}

// markParents marks the Services whose routes have a backend.
func (c *Catalog) markParents(backend catalog.ServiceName) {
	for o := range c.objects.byBackend[traffic.Name(backend)] {
		if o.Route != nil {
			c.markSubjects(o)
		}
	}
}

// concerning returns the routes of a Service, and the policies that target it or those routes.
func (x *objectIndex) concerning(name catalog.ServiceName) set[*traffic.Object] {
	all := set[*traffic.Object]{}
	maps.Copy(all, x.namespacePolicies[name.Namespace])
	for o := range x.bySubject[traffic.Name(name)] {
		all.add(o)
		if o.Route != nil {
			maps.Copy(all, x.routePolicies[traffic.Name{Namespace: o.Namespace, Name: o.Name}])
		}
	}
	return all
}
