package imports

import (
	"maps"
	"slices"
	"sync"

	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
)

// ownPods is the catalog with the cluster's own pods as this replica reads them from the API server.
//
// A new pod reaches the catalog only through the cluster's health owner and the region's Raft log. While either is missing,
// the catalog would keep an import on pods that are gone, although the Service's own name works. Only the endpoints are
// replaced: the catalog still decides whether the cluster exports a service, and with which ports.
type ownPods struct {
	*catalog.Catalog
	region, cluster string
	slices          cache.Indexer // all EndpointSlices of the cluster

	mu    sync.Mutex
	known bool                   // there has been an update
	sets  []*catalog.EndpointSet // from the last update, ordered by service
	// replaced has the last result for each service that differs from the catalog's. The write throttle takes another
	// pointer for a change of the service.
	replaced map[catalog.ServiceName]replacement
}

type replacement struct{ published, current *catalog.Service }

// SetOwnPods gives the writer all that the cluster exports, as just read from its API server. The sets are ordered by service,
// and an unchanged one keeps its pointer.
func (w *Writer) SetOwnPods(sets []*catalog.EndpointSet) {
	for _, name := range w.own.update(sets) {
		w.Look(name)
		w.standby.add(name)
	}
}

// update stores the sets, and returns the services whose imports may have to change.
func (o *ownPods) update(sets []*catalog.EndpointSet) (changed []catalog.ServiceName) {
	o.mu.Lock()
	defer o.mu.Unlock()
	old := o.sets
	o.sets, o.known = sets, true
	for _, set := range sets {
		for len(old) > 0 && old[0] != set && old[0].Service.Compare(set.Service) < 0 { // skips the deleted sets
			old = old[1:]
		}
		if len(old) > 0 && old[0] == set {
			old = old[1:]
			continue
		}
		changed = append(changed, o.invalidate(set.Service)...)
	}
	return changed
}

// invalidate forgets the results that depend on the pods of a local Service, and returns their services.
func (o *ownPods) invalidate(name catalog.ServiceName) []catalog.ServiceName {
	affected := append(o.RoutedTo(name), name)
	for _, name := range affected {
		delete(o.replaced, name)
	}
	return affected
}

// set returns what the cluster exports of a service, or nil.
func (o *ownPods) set(name catalog.ServiceName) *catalog.EndpointSet {
	compare := func(s *catalog.EndpointSet, name catalog.ServiceName) int { return s.Service.Compare(name) }
	if at, found := slices.BinarySearchFunc(o.sets, name, compare); found {
		return o.sets[at]
	}
	return nil
}

func (o *ownPods) areKnown() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.known
}

// Service returns the catalog's service itself, unless its local pods are outdated.
func (o *ownPods) Service(name catalog.ServiceName) *catalog.Service {
	published := o.Catalog.Service(name)
	o.mu.Lock()
	defer o.mu.Unlock()
	if r, ok := o.replaced[name]; ok && r.published == published {
		return r.current
	}
	delete(o.replaced, name)
	current := o.withCurrentPods(published)
	if current != published {
		o.replaced[name] = replacement{published, current}
	}
	return current
}

// withCurrentPods returns s, which may be nil, or a copy in which its backends and those of its versions are up to date.
func (o *ownPods) withCurrentPods(s *catalog.Service) *catalog.Service {
	if s == nil {
		return nil
	}
	next, changed := *s, false
	for i, b := range s.Backends {
		if current, differs := o.currentBackend(b); differs {
			next.Backends = slices.Clone(next.Backends)
			next.Backends[i], changed = current, true
		}
	}
	next.Versions = maps.Clone(s.Versions)
	for target, version := range s.Versions {
		next.Versions[target] = o.withCurrentPods(version)
		changed = changed || next.Versions[target] != version
	}
	if !changed {
		return s
	}
	return &next
}

// currentBackend replaces the pods of the local cluster's backend. Machines that share the service stay. A pod that does not
// serve stays only if the catalog counts it as lost capacity, which only the health owner can tell from a start or a stop.
// That the catalog has it as healthy proves no failure, because gossip can be ahead of this replica's informers.
func (o *ownPods) currentBackend(b catalog.Backend) (current catalog.Backend, differs bool) {
	if b.Region != o.region || b.Set.Cluster != o.cluster {
		return b, false
	}
	read := o.set(b.Set.Service)
	if read == nil || read.Source != b.Set.Source || read.Headless != b.Set.Headless || !slices.Equal(read.Ports, b.Set.Ports) {
		return b, false
	}
	current = catalog.Backend{Region: b.Region, Set: new(*b.Set), Stale: b.Stale, Withheld: b.Withheld, Role: b.Role}
	current.Set.Endpoints = nil
	add := func(e catalog.Endpoint, health catalog.Health) {
		current.Set.Endpoints = append(current.Set.Endpoints, e)
		current.Health = append(current.Health, health)
	}
	entries, service := o.maintenance(), read.Service.String()
	lost := map[string]bool{} // by ID
	for i, e := range b.Set.Endpoints {
		if b.Health[i] == catalog.Unhealthy && b.Counts(i) {
			lost[e.ID] = true
		}
	}
	for _, e := range o.withOpenPorts(read) {
		switch {
		case len(entries.Select(service, e.Address, e.ID, e.Hostname)) > 0:
		case e.Health == catalog.Healthy || e.Health == catalog.Draining:
			add(e, e.Health)
		case lost[e.ID]:
			add(e, catalog.Unhealthy)
		}
	}
	for i, e := range b.Set.Endpoints {
		if e.Origin != "" {
			add(e, b.Health[i])
		}
	}
	return current, !slices.Equal(current.Health, b.Health) || !slices.EqualFunc(current.Set.Endpoints, b.Set.Endpoints, sameTarget)
}

// sameTarget compares what a slice lists of two endpoints, apart from their health.
func sameTarget(a, b catalog.Endpoint) bool {
	return a.ID == b.ID && a.Address == b.Address && a.Zone == b.Zone && a.Hostname == b.Hostname && maps.Equal(a.Ports, b.Ports)
}

// maintenance returns the entries that take endpoints of the cluster out of service, or nil.
func (o *ownPods) maintenance() *maintenance.Cluster {
	now := o.Now()
	active := slices.DeleteFunc(slices.Clone(o.Maintenance()), func(e *maintenance.Entry) bool { return e.Cluster != o.cluster || e.Expired(now) })
	return maintenance.NewIndex(active...)[o.cluster]
}
