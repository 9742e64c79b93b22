package catalog

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
)

// objectIndex maps a key to a set of routes, grants or policies.
type objectIndex[K comparable] map[K]map[*traffic.Object]struct{}

func (x objectIndex[K]) set(k K, o *traffic.Object, present bool) {
	switch {
	case !present:
		delete(x[k], o)
		if len(x[k]) == 0 {
			delete(x, k)
		}
	case x[k] == nil:
		x[k] = map[*traffic.Object]struct{}{o: {}}
	default:
		x[k][o] = struct{}{}
	}
}

// trafficIndex holds the decoded routes, grants and traffic policies. It finds the services that a
// change affects, so that the cost of a change does not depend on the number of routes.
type trafficIndex struct {
	decoded map[ObjectKey]decodedTraffic
	// bySubject has objects by the services that they govern (their subjects): a route's parents, or a policy's targets.
	bySubject objectIndex[traffic.Name]
	byBackend objectIndex[traffic.Name]
	// byName has all objects by their own names, and routePolicies has policies by the names of the routes that they target.
	byName, routePolicies objectIndex[traffic.Name]
	grants                objectIndex[string]
	namespaces            namespacePolicies
	statuses              map[ServiceName][]traffic.Status
}

type decodedTraffic struct {
	version ObjectVersion
	*traffic.Object
}

func newTrafficIndex() trafficIndex {
	return trafficIndex{
		decoded: map[ObjectKey]decodedTraffic{}, statuses: map[ServiceName][]traffic.Status{},
		bySubject: objectIndex[traffic.Name]{}, byBackend: objectIndex[traffic.Name]{},
		byName: objectIndex[traffic.Name]{}, routePolicies: objectIndex[traffic.Name]{}, grants: objectIndex[string]{},
		namespaces: newNamespacePolicies(),
	}
}

// update decodes the current version of an object, which is nil if there is none. It adds the
// services whose configuration may have changed to affected.
func (x *trafficIndex) update(k ObjectKey, o *Object, affected map[ServiceName]struct{}) {
	if _, ok := traffic.KindOf(string(k.Kind)); !ok {
		return
	}
	old, known := x.decoded[k]
	exists := o != nil && !o.Deleted
	if known && exists && old.version == o.Version {
		return
	}
	if known {
		x.link(old.Object, false, affected)
		delete(x.decoded, k)
	}
	if exists {
		next := traffic.Decode(traffic.Stored{Kind: string(k.Kind), Name: k.Name, Region: o.Version.Region, WrittenAt: time.Unix(0, o.Version.HLC).UTC(), Spec: o.Spec})
		x.decoded[k] = decodedTraffic{o.Version, next}
		x.link(next, true, affected)
	}
}

// link adds an object to the indexes, or removes it.
func (x *trafficIndex) link(o *traffic.Object, present bool, affected map[ServiceName]struct{}) {
	x.namespaces.link(o, present)
	for _, name := range o.Subjects() {
		x.bySubject.set(name, o, present)
		affected[ServiceName(name)] = struct{}{}
	}
	for _, name := range o.BackendNames() {
		x.byBackend.set(name, o, present)
	}
	for _, name := range o.TargetRoutes() {
		x.routePolicies.set(name, o, present)
		addSubjects(x.byName[name], affected)
	}
	x.byName.set(traffic.Name{Namespace: o.Namespace, Name: o.Name}, o, present)
	if o.Grant != nil {
		x.grants.set(o.Namespace, o, present)
		for backend, routes := range x.byBackend {
			if backend.Namespace == o.Namespace {
				addSubjects(routes, affected)
			}
		}
	}
}

func addSubjects(objects map[*traffic.Object]struct{}, to map[ServiceName]struct{}) {
	for o := range objects {
		for _, name := range o.Subjects() {
			to[ServiceName(name)] = struct{}{}
		}
	}
}

// concerning returns the routes of a service, and the policies that target it or those routes.
func (x *trafficIndex) concerning(name ServiceName) []*traffic.Object {
	direct, ofNamespace := x.bySubject[traffic.Name(name)], x.namespaces.byNamespace[name.Namespace]
	if len(direct) == 0 {
		return slices.Collect(maps.Keys(ofNamespace))
	}
	all := maps.Clone(direct)
	maps.Copy(all, ofNamespace)
	for o := range direct {
		if o.Route != nil {
			maps.Copy(all, x.routePolicies[traffic.Name{Namespace: o.Namespace, Name: o.Name}])
		}
	}
	return slices.Collect(maps.Keys(all))
}

// TrafficObjects returns the routes and traffic policies that concern a service, ordered by origin.
func (c *Catalog) TrafficObjects(name ServiceName) []*traffic.Object {
	c.mu.RLock()
	defer c.mu.RUnlock()
	objects := c.composer.traffic.concerning(name)
	slices.SortFunc(objects, func(a, b *traffic.Object) int { return a.Origin.Compare(b.Origin) })
	return objects
}

// TrafficStatusesOf returns the part of [Catalog.TrafficStatuses] that concerns one service.
func (c *Catalog) TrafficStatusesOf(name ServiceName) []traffic.Status {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Clone(c.composer.traffic.statuses[name])
}

// TrafficStatuses returns the statuses of the routes and traffic policies, ordered by origin and reference. A policy's reference
// to a route has one status for each parent of the route. A watch reports their changes as changes of the conditions or of
// services. With paths, it returns only those of the objects with such a NAMESPACE/NAME.
func (c *Catalog) TrafficStatuses(paths ...string) (all []traffic.Status) {
	isWanted := func(o traffic.Origin) bool { return len(paths) == 0 || slices.Contains(paths, o.Path()) }
	c.mu.RLock()
	defer c.mu.RUnlock()
	type reference struct {
		traffic.Origin
		ref int // the index among the object's parents or targets
	}
	objects, services := c.composer.traffic.withPaths(paths)
	all = slices.Grow(all, len(objects))
	hasStatus := make(map[reference]bool, len(objects))
	for name := range services {
		for _, s := range c.composer.traffic.statuses[name] {
			if isWanted(s.Origin) {
				all = append(all, s)
				hasStatus[reference{s.Origin, s.Ref}] = true
			}
		}
	}
	// The statuses above are stored by service. Add those of objects and references that lead to no service.
	for _, o := range objects {
		if o.Invalid != "" && len(o.Subjects())+len(o.MissingTargets()) == 0 {
			all = append(all, traffic.Status{Origin: o.Origin, Acceptance: traffic.Condition{Reason: traffic.UnsupportedValue, Message: o.Invalid}})
		}
		if o.CoversNamespace() && !hasStatus[reference{o.Origin, 0}] { // a policy for a whole namespace, which has no service
			all = append(all, o.EmptyNamespace())
		}
		for _, missing := range o.MissingTargets() { // a fallback status for each target, in case no service has one
			if !hasStatus[reference{o.Origin, missing.Ref}] {
				all = append(all, missing)
			}
		}
	}
	slices.SortFunc(all, traffic.Status.Compare)
	return all
}

// withPaths returns the objects with one of some paths, or all for none, and at least the services in which those have a status.
func (x *trafficIndex) withPaths(paths []string) (objects []*traffic.Object, services iter.Seq[ServiceName]) {
	if len(paths) == 0 {
		for _, o := range x.decoded {
			objects = append(objects, o.Object)
		}
		return objects, maps.Keys(x.statuses)
	}
	subjects := map[ServiceName]struct{}{}
	for _, path := range slices.Compact(slices.Sorted(slices.Values(paths))) {
		namespace, name, _ := strings.Cut(path, "/")
		named := x.byName[traffic.Name{Namespace: namespace, Name: name}]
		objects = slices.AppendSeq(objects, maps.Keys(named))
		addSubjects(named, subjects)
	}
	for _, o := range objects {
		if o.CoversNamespace() {
			return objects, maps.Keys(x.statuses)
		}
		for _, route := range o.TargetRoutes() {
			addSubjects(x.byName[route], subjects)
		}
	}
	return objects, maps.Keys(subjects)
}
