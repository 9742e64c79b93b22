package catalog

import (
	"cmp"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
)

// dirty collects what one write to the [Catalog] affected, so that [Catalog.settle] rebuilds each derived value once.
type dirty struct {
	services   map[ServiceName]struct{}
	conditions bool
	// roundTrips is set when the measured round-trip times may have changed.
	roundTrips bool
	// ownership is set when the registry may give clusters to other regions.
	ownership bool
	// mtls is set when the mTLS policies of the conditions may have changed.
	mtls bool
	// rules is set when the export rules may have changed.
	rules bool
	// objects are the keys of the changed objects. everyObject is set when the trust in a region may have changed.
	objects     map[ObjectKey]struct{}
	everyObject bool
	// copies has those keys, and the keys of the objects whose copy in some region has changed without an effect.
	copies map[ObjectKey]struct{}
	// signatures is set when a copy of an object got another signature. That rebuilds nothing, but wakes the watchers.
	signatures bool
}

func newDirty() *dirty {
	return &dirty{services: map[ServiceName]struct{}{}, objects: map[ObjectKey]struct{}{}, copies: map[ObjectKey]struct{}{}}
}

// affectsConditions reports whether the conditions must be rebuilt. Routes, grants and traffic policies affect only services.
func (d *dirty) affectsConditions() bool {
	for k := range d.objects {
		if _, isTraffic := traffic.KindOf(string(k.Kind)); !isTraffic {
			return true
		}
	}
	return d.conditions || d.everyObject
}

// affectsKinds reports whether the objects of some kinds, or the right to write them, may have changed.
func (d *dirty) affectsKinds(kinds ...ObjectKind) bool {
	for k := range d.objects {
		if slices.Contains(kinds, k.Kind) {
			return true
		}
	}
	return d.everyObject || d.ownership || d.rules
}

// replace replaces a region's record, and marks what that affects. A nil old is an addition, and a nil next a removal.
func (c *Catalog) replace(region string, k RecordKey, old, next *Record, d *dirty) {
	st := c.records.regions[region]
	st.put(k, next)
	switch k.Kind() {
	case RecordSet:
		c.replaceSet(region, st, old, next, d)
	case RecordHealth:
		c.services.touchSet(cmp.Or(next, old).Health.SetKey, d)
	case RecordCluster:
		c.replaceCluster(region, old, next, d)
	case RecordReplica:
		if old != nil {
			st.removeLocality(Locality{Region: region, Zone: old.Replica.Zone}, d)
		}
		if next != nil {
			st.addLocality(Locality{Region: region, Zone: next.Replica.Zone}, d)
		}
		d.conditions = true
	case RecordRegion:
		changesOwners := region == c.records.authority && !sameOwnership(old, next)
		d.ownership = d.ownership || changesOwners
		d.conditions, d.everyObject = true, true
	case RecordObject:
		o := cmp.Or(next, old).Object
		isLocalRegionTrust := region == c.region && o.ObjectKey == ObjectKey{KindRegionTrust, region}
		d.everyObject = d.everyObject || isLocalRegionTrust
		d.copies[o.ObjectKey] = struct{}{}
		c.objects.noteCopy(region, k, old, next, d)
	default:
		d.conditions = true
	}
}

func (st *regionState) put(k RecordKey, r *Record) {
	st.size.add(st.records[k], -1)
	st.size.add(r, 1)
	if r == nil {
		delete(st.records, k)
		delete(st.byKind[k.Kind()], k)
		return
	}
	st.records[k] = r
	kind := k.Kind()
	if kind == RecordSet || kind == RecordHealth {
		return
	}
	if st.byKind[kind] == nil {
		st.byKind[kind] = map[RecordKey]*Record{}
	}
	st.byKind[kind][k] = r
}

func (st *regionState) addLocality(l Locality, d *dirty) {
	known := len(st.localities)
	st.localities[l]++
	d.conditions = d.conditions || len(st.localities) > known
}

func (st *regionState) removeLocality(l Locality, d *dirty) {
	st.localities[l]--
	if st.localities[l] <= 0 {
		delete(st.localities, l)
		d.conditions = true
	}
}

func (c *Catalog) replaceSet(region string, st *regionState, old, next *Record, d *dirty) {
	k := cmp.Or(next, old).Set.SetKey
	d.services[k.Service] = struct{}{}
	if next != nil { // add before removing, so that a locality that stays never drops to 0 and rebuilds the conditions
		for i := range next.Set.Endpoints {
			st.addLocality(Locality{Region: region, Zone: next.Set.Endpoints[i].Zone}, d)
		}
	}
	if old != nil {
		for i := range old.Set.Endpoints {
			st.removeLocality(Locality{Region: region, Zone: old.Set.Endpoints[i].Zone}, d)
		}
	}
	// A set enters its service if the region's earlier version is already there (accepted), or if the region owns the cluster.
	switch accepted := c.services.accepted(region, k) != nil; {
	case next != nil && (accepted || c.records.mayWrite(region, k.Cluster)):
		c.services.entry(k.Service).put(region, next.Set)
	case accepted:
		c.services.entries[k.Service].remove(k.Cluster)
	}
}

func (c *Catalog) replaceCluster(region string, old, next *Record, d *dirty) {
	// Two regions can publish a cluster of the same name. Only the owner's record may confirm or drop its gossiped health.
	name := cmp.Or(next, old).Cluster.Name
	gossiped := c.overlays[name]
	ownsHealth := gossiped == nil || gossiped.region == region || c.records.mayWrite(region, name)
	if next == nil {
		if ownsHealth {
			c.dropOverlay(name, d)
		}
		c.services.touchCluster(region, old.Cluster.Name, d)
		d.conditions = true
		return
	}
	if ownsHealth {
		c.confirm(region, next.Cluster, d)
	}
	if old == nil || old.Cluster.SourceError != next.Cluster.SourceError {
		c.services.touchCluster(region, next.Cluster.Name, d)
	}
	if old == nil || !slices.Equal(old.Cluster.Prefixes, next.Cluster.Prefixes) {
		d.conditions = true
	}
}

// settle rebuilds what is dirty and tells the watchers.
// Each step uses the results of earlier ones, and may add to d: the authority region and the objects in effect, cluster
// ownership and export rules, the paths to other networks, the merged services, the conditions, and what clients see.
func (c *Catalog) settle(d *dirty) {
	c.records.moveAuthority(d)
	c.objects.mergeObjects(d)
	c.objects.noteUnsettled(d)
	c.journal.note(d)
	if d.ownership {
		c.reindex(d)
	}
	if d.ownership || d.rules {
		c.reloadExportRules(d)
	}
	if d.affectsConditions() {
		c.gateways.topology = c.buildTopology()
		c.updateLanes(d)
	}
	for name := range d.services {
		if e := c.services.entries[name]; e != nil {
			c.publish(e)
		}
	}
	if d.affectsConditions() {
		c.cond = c.buildConditions(d)
	} else if d.roundTrips {
		c.cond = c.withRoundTrips(c.cond)
	}
	c.applyStrictDefaults(d)
	d.conditions = d.conditions || d.roundTrips || d.signatures || len(d.objects) > 0 // watches report objects as conditions
	c.composer.serve(d, c.rules, c.cond, c.now, c.wall())
	if d.conditions || len(d.services) > 0 {
		for w := range c.watches {
			w.note(d, max(maxNoted, len(c.services.entries)/2)) // above this many services, a watch reports "all"
		}
	}
}

func (c *Catalog) backend(region string, set *EndpointSet) Backend {
	b := Backend{Region: region, Set: set, Stale: c.isStale(region, set.Cluster), Lanes: c.lanes.bySet[set.SetKey]}
	b.Health, b.reported = c.effectiveHealth(region, set)
	for _, h := range c.probed[set.SetKey] {
		if b.unreached = h == Unreached; !b.unreached {
			break
		}
	}
	return b
}

// effectiveHealth computes the health of a set's endpoints. In rising precedence, the inputs are the source, the committed
// health, newer gossip and this replica's own probes. No health check or probe overrides a source that says "draining".
// A pod whose source says "unknown" is not ready, and so unhealthy. reported is the result of [Backend.Reported], or nil if that is out.
func (c *Catalog) effectiveHealth(region string, set *EndpointSet) (out, reported []Health) {
	var committed map[string]Health
	if r := c.records.regions[region].setRecord(RecordHealth, set.SetKey); r != nil {
		committed = r.Health.Health
	}
	gossiped := c.overlays[set.Cluster]
	probed := c.probed[set.SetKey]
	out = make([]Health, len(set.Endpoints))
	for i := range set.Endpoints {
		e := &set.Endpoints[i]
		h, isResult := e.Health, false
		// With a health check, the changes below are its results, which must not override Draining. Without one, they come from the source
		// itself, and do override it.
		if h != Draining || set.Check == nil {
			if v, ok := committed[e.ID]; ok {
				h, isResult = v, true
			}
			if v, ok := gossiped.lookup(set.Service, e.ID); ok {
				h, isResult = v, true
			}
		}
		out[i] = h
		isPaused := h == Degraded && set.isServer(i)
		if isPaused || h == Unknown && set.isServer(i) && (isResult && set.Check != nil || e.Origin != "") { // see doubt.go
			out[i] = Unhealthy
		}
		if v, ok := probed[e.ID]; ok && h != Draining {
			out[i] = v
			if isPaused && v != Healthy { // this replica has confirmed the failure
				h = Unhealthy
			}
		}
		if out[i] == Unreached || out[i] == Unknown && set.isPod(i) {
			out[i] = Unhealthy
		}
		if reported == nil && out[i] != h {
			reported = append(make([]Health, 0, len(out)), out[:i]...)
		}
		if reported != nil {
			reported = append(reported, h)
		}
	}
	return out, reported
}

// HealthResult returns the latest health that the local region has found for an endpoint since it was listed, or [Unknown].
func (c *Catalog) HealthResult(set SetKey, endpoint string) Health {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if h, ok := c.overlays[set.Cluster].lookup(set.Service, endpoint); ok {
		return h
	}
	if r := c.records.regions[c.region].setRecord(RecordHealth, set); r != nil {
		return r.Health.Health[endpoint]
	}
	return Unknown
}

func (c *Catalog) isStale(region, cluster string) bool {
	if region == c.region && c.behind || c.silentClusters[cluster] == region {
		return true
	}
	if region != c.region && c.reach.cannotConfirm(region) {
		return true
	}
	rec := c.records.regions[region].records[key(RecordCluster, cluster)]
	return rec != nil && rec.Cluster.SourceError != ""
}
