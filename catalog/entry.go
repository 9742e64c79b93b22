package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
)

// serviceTable holds the services by name, and indexes them by the clusters that publish them.
type serviceTable struct {
	entries   map[ServiceName]*serviceEntry
	ordered   atomic.Pointer[[]*serviceEntry] // see [serviceTable.orderedEntries]
	byCluster servicesByCluster
}

// serviceEntry is everything that the catalog holds under one service name.
type serviceEntry struct {
	name ServiceName
	// sets has at most one endpoint set for each cluster, from the region that owns it. It is ordered like [Service.Backends].
	sets      []acceptedSet
	published *Service // merged from the sets that the export rules allow, including unexported ones; may be nil
	served    *Service // what clients see, which the [composer] derives from published; may be nil
}

// acceptedSet is an endpoint set with the region that published it.
type acceptedSet struct {
	region string
	*EndpointSet
	// outdated is true if the set's health or staleness may differ from that of its [Backend].
	outdated bool
}

func (a acceptedSet) compare(b acceptedSet) int {
	return compareClusters(a.region, a.Cluster, b.region, b.Cluster)
}

func compareClusters(region, cluster, otherRegion, otherCluster string) int {
	return cmp.Or(strings.Compare(region, otherRegion), strings.Compare(cluster, otherCluster))
}

// find returns the set of a cluster, or nil. e may be nil.
func (e *serviceEntry) find(cluster string) *acceptedSet {
	for i := 0; e != nil && i < len(e.sets); i++ {
		if e.sets[i].Cluster == cluster {
			return &e.sets[i]
		}
	}
	return nil
}

// put adds or replaces a cluster's set. If the cluster belonged to another region before, that region's set is dropped.
func (e *serviceEntry) put(region string, set *EndpointSet) {
	next := acceptedSet{region: region, EndpointSet: set, outdated: true}
	i, found := slices.BinarySearchFunc(e.sets, next, acceptedSet.compare)
	if found {
		e.sets[i] = next
		return
	}
	e.sets = slices.Insert(e.sets, i, next)
	e.sets = slices.DeleteFunc(e.sets, func(s acceptedSet) bool { return s.Cluster == set.Cluster && s.region != region })
}

func (e *serviceEntry) remove(cluster string) {
	e.sets = slices.DeleteFunc(e.sets, func(s acceptedSet) bool { return s.Cluster == cluster })
}

func (table *serviceTable) entry(name ServiceName) *serviceEntry {
	e := table.entries[name]
	if e == nil {
		e = &serviceEntry{name: name}
		table.entries[name] = e
		table.ordered.Store(nil)
	}
	return e
}

// accepted returns a set if it belongs to the region, and nil otherwise.
func (table *serviceTable) accepted(region string, k SetKey) *EndpointSet {
	if s := table.entries[k.Service].find(k.Cluster); s != nil && s.region == region {
		return s.EndpointSet
	}
	return nil
}

func (table *serviceTable) published(name ServiceName) *Service {
	if e := table.entries[name]; e != nil {
		return e.published
	}
	return nil
}

func (table *serviceTable) served(name ServiceName) *Service {
	if e := table.entries[name]; e != nil {
		return e.served
	}
	return nil
}

// setServed sets what clients see under a name. It drops an entry that has become empty.
func (table *serviceTable) setServed(name ServiceName, s *Service) {
	e := table.entries[name]
	switch {
	case s != nil && e == nil: // a rollout can serve another service's endpoints under a name without sets
		table.entry(name).served = s
	case e == nil: // nothing to store or to remove
	case s != nil || len(e.sets) > 0:
		e.served = s
	default:
		delete(table.entries, name)
		table.ordered.Store(nil)
	}
}

// orderedEntries returns the entries ordered by name. The read lock is enough. The order is kept
// until a name is added or removed.
func (table *serviceTable) orderedEntries() []*serviceEntry {
	if ordered := table.ordered.Load(); ordered != nil {
		return *ordered
	}
	ordered := slices.AppendSeq(make([]*serviceEntry, 0, len(table.entries)), maps.Values(table.entries))
	slices.SortFunc(ordered, func(a, b *serviceEntry) int { return a.name.Compare(b.name) })
	table.ordered.Store(&ordered)
	return ordered
}

// touchSet marks a set whose health or staleness may have changed.
func (table *serviceTable) touchSet(k SetKey, d *dirty) {
	d.services[k.Service] = struct{}{}
	if s := table.entries[k.Service].find(k.Cluster); s != nil {
		s.outdated = true
	}
}

// publish rebuilds the published service of an entry from its sets.
func (c *Catalog) publish(e *serviceEntry) {
	refused := c.refusedSets(e)
	c.refusals.replace(e.name, refused)
	old := cmp.Or(e.published, &Service{})
	backends := c.mergeBackends(e, refused, old.Backends)
	switch {
	case !slices.EqualFunc(backends, old.Backends, sameSet):
		c.services.byCluster.move(e.name, old.Backends, backends)
		e.published = serviceOf(e.name, backends)
	case !slices.EqualFunc(backends, old.Backends, sameState):
		next := *old // the properties depend only on the sets
		next.Backends = backends
		e.published = &next
	}
}

// mergeBackends returns a backend for each set that is not refused. It reuses the old backend unless the set is outdated.
func (c *Catalog) mergeBackends(e *serviceEntry, refused []Refusal, old []Backend) []Backend {
	backends := make([]Backend, 0, len(e.sets)-len(refused))
	for i := range e.sets {
		s := &e.sets[i]
		// Both lists are ordered by region and cluster. Skip the old backends that come before this set.
		for len(old) > 0 && old[0].Set != s.EndpointSet && compareClusters(old[0].Region, old[0].Set.Cluster, s.region, s.Cluster) < 0 {
			old = old[1:]
		}
		switch {
		case isRefused(refused, s.Cluster):
		case len(old) > 0 && old[0].Set == s.EndpointSet && !s.outdated:
			backends = append(backends, old[0])
			old = old[1:]
		default:
			backends = append(backends, c.backend(s.region, s.EndpointSet))
		}
		s.outdated = false
	}
	return backends
}

func sameSet(a, b Backend) bool { return a.Set == b.Set && a.Region == b.Region }

func sameState(a, b Backend) bool {
	return a.Stale == b.Stale && a.Lanes == b.Lanes && slices.Equal(a.Health, b.Health) && slices.Equal(a.reported, b.reported)
}
