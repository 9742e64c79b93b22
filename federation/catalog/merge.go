package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/federator/federator/internal/traffic"
)

// dirty collects what a write touched, so that each is rebuilt once.
type dirty struct {
	services   map[ServiceName]struct{}
	conditions bool
	// ownership is set when the registry may give clusters to other regions.
	ownership bool
	// rules is set when the export rules may be others.
	rules bool
	// objects are those that some region wrote. everyObject is set when the trust in a region
	// may have changed.
	objects     map[ObjectKey]struct{}
	everyObject bool
}

func newDirty() *dirty {
	return &dirty{services: map[ServiceName]struct{}{}, objects: map[ObjectKey]struct{}{}}
}

// affectsConditions reports whether the conditions must be rebuilt, which visits every object. Routes,
// grants and traffic policies affect only services. A signature marks the objects that depend on it.
func (d *dirty) affectsConditions() bool {
	for k := range d.objects {
		if _, isTraffic := traffic.KindOf(string(k.Kind)); !isTraffic && k.Kind != KindSignature {
			return true
		}
	}
	return d.conditions || d.everyObject
}

// replace replaces a region's record and marks what it affects as dirty. A nil old is an
// addition, and a nil next a removal.
func (c *Catalog) replace(region string, k RecordKey, old, next *Record, d *dirty) {
	st := c.regions[region]
	st.put(k, next)
	switch k.Kind() {
	case RecordSet:
		c.replaceSet(region, st, old, next, d)
	case RecordHealth:
		d.services[cmp.Or(next, old).Health.Service] = struct{}{}
	case RecordCluster:
		c.replaceCluster(region, old, next, d)
	case RecordReplica:
		if old != nil {
			st.unplace(Locality{Region: region, Zone: old.Replica.Zone}, d)
		}
		if next != nil {
			st.place(Locality{Region: region, Zone: next.Replica.Zone}, d)
		}
		d.conditions = true
	case RecordRegion:
		d.ownership = d.ownership || region == c.authority && !sameOwnership(old, next)
		d.conditions, d.everyObject = true, true
	case RecordObject:
		o := cmp.Or(next, old).Object
		d.everyObject = d.everyObject || region == c.region && o.ObjectKey == ObjectKey{KindRegionTrust, region}
		d.objects[o.ObjectKey] = struct{}{}
	default:
		d.conditions = true
	}
}

func (st *regionState) put(k RecordKey, r *Record) {
	if r == nil {
		delete(st.records, k)
		delete(st.facts[k.Kind()], k)
		return
	}
	st.records[k] = r
	kind := k.Kind()
	if kind == RecordSet || kind == RecordHealth {
		return
	}
	if st.facts[kind] == nil {
		st.facts[kind] = map[RecordKey]*Record{}
	}
	st.facts[kind][k] = r
}

func (st *regionState) place(l Locality, d *dirty) {
	st.places[l]++
	d.conditions = d.conditions || st.places[l] == 1
}

func (st *regionState) unplace(l Locality, d *dirty) {
	if st.places[l]--; st.places[l] <= 0 {
		delete(st.places, l)
		d.conditions = true
	}
}

func (c *Catalog) replaceSet(region string, st *regionState, old, next *Record, d *dirty) {
	if next != nil {
		for i := range next.Set.Endpoints {
			st.place(Locality{Region: region, Zone: next.Set.Endpoints[i].Zone}, d)
		}
		c.indexSet(region, next.Set)
		d.services[next.Set.Service] = struct{}{}
	}
	if old != nil {
		for i := range old.Set.Endpoints {
			st.unplace(Locality{Region: region, Zone: old.Set.Endpoints[i].Zone}, d)
		}
		if sets := c.byName[old.Set.Service]; next == nil && sets[old.Set.SetKey] == region {
			delete(sets, old.Set.SetKey)
		}
		d.services[old.Set.Service] = struct{}{}
	}
}

func (c *Catalog) indexSet(region string, set *EndpointSet) {
	if !c.mayWrite(region, set.Cluster) {
		return
	}
	if c.byName[set.Service] == nil {
		c.byName[set.Service] = map[SetKey]string{}
	}
	c.byName[set.Service][set.SetKey] = region
}

func (c *Catalog) replaceCluster(region string, old, next *Record, d *dirty) {
	if next == nil {
		delete(c.overlays, old.Cluster.Name)
		c.touchCluster(region, old.Cluster.Name, d)
		d.conditions = true
		return
	}
	c.confirm(region, next.Cluster, d)
	if old == nil || old.Cluster.SourceError != next.Cluster.SourceError {
		c.touchCluster(region, next.Cluster.Name, d)
	}
	if old == nil || !slices.Equal(old.Cluster.Prefixes, next.Cluster.Prefixes) {
		d.conditions = true
	}
}

// settle rebuilds what is dirty and tells the watchers.
func (c *Catalog) settle(d *dirty) {
	c.moveAuthority(d)
	c.mergeObjects(d)
	if d.ownership {
		c.reindex(d)
	}
	if d.ownership || d.rules {
		c.reloadExportRules(d)
	}
	for name := range d.services {
		s, refused := c.buildService(name)
		c.refusals.replace(name, refused)
		c.places.move(c.published[name], s)
		if s != nil {
			c.published[name] = s
		} else {
			delete(c.published, name)
			if len(c.byName[name]) == 0 {
				delete(c.byName, name)
			}
		}
	}
	before := c.cond
	if d.affectsConditions() {
		c.cond = c.buildConditions()
	}
	d.conditions = d.conditions || len(d.objects) > 0 // watches report objects as conditions
	c.serve(d, before)
	if d.conditions || len(d.services) > 0 {
		for w := range c.watches {
			w.note(d)
		}
	}
}

// buildService merges a service's sets from all clusters that may export it, and also returns
// the rejected sets. The service is nil if no set is allowed.
func (c *Catalog) buildService(name ServiceName) (*Service, []Refusal) {
	refused := c.judge(name)
	s := &Service{Name: name}
	for k, region := range c.byName[name] {
		if !isAmong(refused, k.Cluster) {
			s.Backends = append(s.Backends, c.backend(region, k))
		}
	}
	if len(s.Backends) == 0 {
		return nil, refused
	}
	slices.SortFunc(s.Backends, func(a, b Backend) int {
		if n := strings.Compare(a.Region, b.Region); n != 0 {
			return n
		}
		return strings.Compare(a.Set.Cluster, b.Set.Cluster)
	})
	mergeProperties(s)
	return s, refused
}

// backend is one cluster's part of a service.
func (c *Catalog) backend(region string, k SetKey) Backend {
	set := c.regions[region].records[key(RecordSet, k.String())].Set
	b := Backend{Region: region, Set: set, Stale: c.isStale(region, k.Cluster)}
	b.Health, b.said = c.effectiveHealth(region, set)
	return b
}

// effectiveHealth computes an endpoint's health. In rising precedence, the inputs are the
// source, the committed health, newer gossip and this replica's own probes. If the source
// marks an endpoint as draining, no probe overrides that, whether local or by the health
// owner. In a set without a check, committed and gossiped health also come from the source.
// said holds that value when a local probe overrides it.
func (c *Catalog) effectiveHealth(region string, set *EndpointSet) (out, said []Health) {
	var table map[string]Health
	if r := c.regions[region].records[key(RecordHealth, set.SetKey.String())]; r != nil {
		table = r.Health.Health
	}
	over := c.overlays[set.Cluster]
	probed := c.probed[set.SetKey]
	out = make([]Health, len(set.Endpoints))
	if set.Check == nil && len(probed) > 0 {
		said = make([]Health, len(set.Endpoints))
	}
	for i := range set.Endpoints {
		e := &set.Endpoints[i]
		h := e.Health
		if h == Draining && set.Check != nil {
			out[i] = h
			continue
		}
		if v, ok := table[e.ID]; ok {
			h = v
		}
		if v, ok := over.lookup(set.Service, e.ID); ok {
			h = v
		}
		if said != nil {
			said[i] = h
		}
		if v, ok := probed[e.ID]; ok && h != Draining {
			h = v
		}
		out[i] = h
	}
	return out, said
}

func (c *Catalog) isStale(region, cluster string) bool {
	if region == c.region && c.behind {
		return true
	}
	if region != c.region && (c.reach.Isolated || c.reach.Regions[region] == ControlPlaneLost || c.reach.Regions[region] == Out) {
		return true
	}
	rec := c.regions[region].records[key(RecordCluster, cluster)]
	return rec != nil && rec.Cluster.SourceError != ""
}
