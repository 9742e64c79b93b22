package catalog

import "slices"

// regionRecords holds what each region has published. The authority region also publishes the registry, which lists the member
// regions and the clusters that each of them owns.
type regionRecords struct {
	region        string // the local region
	regions       map[string]*regionState
	authority     string // the region whose registry is in effect
	nextAuthority string // replaces authority once its registry has arrived
}

// Authority returns the region whose registry is in effect.
func (c *Catalog) Authority() string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.records.authority
}

// SetAuthority sets the new authority region. The old registry stays in effect until the new
// one arrives, so that every cluster keeps an owner.
func (c *Catalog) SetAuthority(region string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.records.nextAuthority != region {
		c.records.nextAuthority = region
		c.settle(newDirty())
	}
}

// moveAuthority switches to nextAuthority once its registry has arrived, or at once if there is no old registry to keep.
func (rs *regionRecords) moveAuthority(d *dirty) {
	if rs.nextAuthority != rs.authority && (rs.hasRegistry(rs.nextAuthority) || !rs.hasRegistry(rs.authority)) {
		rs.authority = rs.nextAuthority
		d.conditions = true
		d.ownership = true
		d.everyObject = true
	}
}

func (rs *regionRecords) hasRegistry(region string) bool {
	st := rs.regions[region]
	return st != nil && len(st.byKind[RecordRegion]) > 0
}

// mayWrite reports whether the registry assigns the cluster to the region. Until the registry is known, it is always true.
func (rs *regionRecords) mayWrite(region, cluster string) bool {
	if !rs.hasRegistry(rs.authority) {
		return true
	}
	rec := rs.regions[rs.authority].records[key(RecordRegion, region)]
	if rec == nil { // of the regions that the registry does not list, only these two are accepted
		return region == rs.region || region == rs.authority
	}
	if rec.Region.Removed && region == rs.region { // the record no longer lists its clusters, but it still serves its own clients
		return true
	}
	if st := rs.regions[region]; rec.Region.Removed && st != nil && rs.removed(region, st) {
		return false
	}
	return slices.Contains(rec.Region.Clusters, cluster)
}

// sameOwnership reports whether two values of a registry record give a region the same permissions.
func sameOwnership(a, b *Record) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Region.Removed == b.Region.Removed && (!a.Region.Removed || a.Region.Epoch == b.Region.Epoch) &&
		slices.Equal(a.Region.Clusters, b.Region.Clusters)
}

// reindex recomputes which region's sets are accepted, after a change of the registry.
func (c *Catalog) reindex(d *dirty) {
	for name, e := range c.services.entries {
		before := len(e.sets)
		e.sets = slices.DeleteFunc(e.sets, func(s acceptedSet) bool { return !c.records.mayWrite(s.region, s.Cluster) })
		if len(e.sets) < before {
			d.services[name] = struct{}{}
		}
	}
	for region, st := range c.records.regions {
		for _, r := range st.records {
			if set := r.Set; set != nil && c.services.entries[set.Service].find(set.Cluster) == nil && c.records.mayWrite(region, set.Cluster) {
				c.services.entry(set.Service).put(region, set)
				d.services[set.Service] = struct{}{}
			}
		}
	}
}

// removed reports whether st is the state of a removed region. A higher epoch means that the region has joined again.
// A replica never treats its own region as removed.
func (rs *regionRecords) removed(region string, st *regionState) bool {
	auth := rs.regions[rs.authority]
	if auth == nil || region == rs.region {
		return false
	}
	rec := auth.records[key(RecordRegion, region)]
	return rec != nil && rec.Region.Removed && st.version.Epoch <= rec.Region.Epoch
}

func (rs *regionRecords) registered(region string) *Region {
	if r := rs.regions[rs.authority].record(key(RecordRegion, region)); r != nil {
		return r.Region
	}
	return nil
}
