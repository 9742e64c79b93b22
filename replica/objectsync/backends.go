package objectsync

import (
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// This file orders the writes around a route, so that no request fails. A backend and its
// ReferenceGrant are stored before the route that needs them, and stay until no stored route does.

// references holds what the routes refer to.
type references struct {
	backends map[catalog.ServiceName]struct{}
	// neededGrants are the ReferenceGrants that admit a backend of a route.
	neededGrants []*item
	// grants and storedGrants are the valid grants in the cluster and in the federation, by namespace.
	grants       map[string][]*item
	storedGrants map[string][]*traffic.Grant
}

// backendsOf returns the backends and mirrors of a route. o may be nil or of another kind.
func backendsOf(o *traffic.Object) (all []*traffic.Backend) {
	if o == nil || o.Route == nil || o.Invalid != "" {
		return nil
	}
	addMirrors := func(f *traffic.Filters) {
		for i := range f.Mirrors {
			all = append(all, &f.Mirrors[i].Backend)
		}
	}
	for i := range o.Route.Rules {
		rule := &o.Route.Rules[i]
		addMirrors(&rule.Filters)
		for j := range rule.Backends {
			all = append(all, &rule.Backends[j])
			addMirrors(&rule.Backends[j].Filters)
		}
	}
	return slices.DeleteFunc(all, func(b *traffic.Backend) bool { return b.OtherKind != "" })
}

// findReferences examines the routes that are stored, and those that are about to be.
func (in *input) findReferences(decisions []decision, grants []*item) *references {
	refs := &references{backends: map[catalog.ServiceName]struct{}{}, grants: map[string][]*item{}, storedGrants: map[string][]*traffic.Grant{}}
	for _, it := range grants {
		if it.decoded != nil {
			refs.grants[it.origin.Namespace] = append(refs.grants[it.origin.Namespace], it)
		}
	}
	var routes []*traffic.Object
	for _, s := range in.stored {
		switch o := s.decoded; {
		case o == nil || o.Invalid != "" || o.Region != in.region:
		case o.Grant != nil:
			refs.storedGrants[o.Namespace] = append(refs.storedGrants[o.Namespace], o.Grant)
		default:
			routes = append(routes, o)
		}
	}
	for _, d := range decisions {
		if d.want != nil {
			routes = append(routes, d.decoded)
		}
	}
	needed := map[*item]bool{}
	for _, route := range routes {
		for _, b := range backendsOf(route) {
			admitting := refs.admitting(route, b)
			for _, grant := range admitting {
				needed[grant] = true
			}
			if !b.Import && (len(admitting) > 0 || refs.permitted(route, b)) {
				refs.backends[catalog.ServiceName(b.Service)] = struct{}{}
			}
		}
	}
	refs.neededGrants = slices.Collect(maps.Keys(needed))
	return refs
}

// admitting returns the cluster's ReferenceGrants that let a route use a backend of another namespace.
func (r *references) admitting(route *traffic.Object, b *traffic.Backend) (grants []*item) {
	for _, it := range r.grants[b.Service.Namespace] {
		if b.Service.Namespace != route.Namespace && it.decoded.Grant.Admits(route.Origin, b) {
			grants = append(grants, it)
		}
	}
	return grants
}

// permitted reports whether the stored objects let a route use a backend.
func (r *references) permitted(route *traffic.Object, b *traffic.Backend) bool {
	return b.Service.Namespace == route.Namespace ||
		slices.ContainsFunc(r.storedGrants[b.Service.Namespace], func(g *traffic.Grant) bool { return g.Admits(route.Origin, b) })
}

// awaitedBackend says which new backend of a route is not usable yet, but will be. A backend that
// does not exist, or that no grant admits, does not delay the route.
func (in *input) awaitedBackend(d decision, refs *references) string {
	known := map[traffic.Name]bool{}
	if old := in.stored[d.key]; old != nil {
		for _, b := range backendsOf(old.decoded) {
			known[b.Service] = true
		}
	}
	for _, b := range backendsOf(d.decoded) {
		switch permitted := refs.permitted(d.decoded, b); {
		case known[b.Service]:
		case !permitted && len(refs.admitting(d.decoded, b)) > 0:
			return fmt.Sprintf("the ReferenceGrant for backend %s is not stored yet", b.Service)
		case permitted && !b.Import && in.unpublished(catalog.ServiceName(b.Service)):
			return fmt.Sprintf("the endpoints of backend %s are not published yet", b.Service)
		}
	}
	return ""
}

// withdraws reports whether a route gives weight to fewer backends than its stored version, and to
// no other one. That is how Flagger and Argo Rollouts roll back.
func (d decision) withdraws(old *stored) bool {
	if old == nil {
		return false
	}
	before, after := weighted(old.decoded), weighted(d.decoded)
	for name := range after {
		if !before[name] {
			return false
		}
	}
	return len(after) < len(before)
}

func weighted(route *traffic.Object) map[traffic.Name]bool {
	names := map[traffic.Name]bool{}
	for _, b := range backendsOf(route) {
		if b.Weight > 0 {
			names[b.Service] = true
		}
	}
	return names
}
