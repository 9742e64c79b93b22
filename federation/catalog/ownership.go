package catalog

import "slices"

// Authority returns the region whose registry is in effect.
func (c *Catalog) Authority() string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.authority
}

// SetAuthority sets the new authority region. The old registry stays in effect until the new
// one arrives, so that every cluster keeps an owner.
func (c *Catalog) SetAuthority(region string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.named != region {
		c.named = region
		c.settle(newDirty())
	}
}

func (c *Catalog) moveAuthority(d *dirty) {
	if c.named != c.authority && (c.hasRegistry(c.named) || !c.hasRegistry(c.authority)) {
		c.authority = c.named
		d.conditions, d.ownership, d.everyObject = true, true, true
	}
}

func (c *Catalog) hasRegistry(region string) bool {
	st := c.regions[region]
	return st != nil && len(st.facts[RecordRegion]) > 0
}

// mayWrite reports whether the registry lets the region write the cluster's
// sets. Before the registry is known every region may.
func (c *Catalog) mayWrite(region, cluster string) bool {
	if !c.hasRegistry(c.authority) {
		return true
	}
	rec := c.regions[c.authority].records[key(RecordRegion, region)]
	if rec == nil {
		return region == c.region || region == c.authority
	}
	st := c.regions[region]
	if rec.Region.Removed && st != nil && st.version.Epoch <= rec.Region.Epoch && region != c.region {
		return false
	}
	return slices.Contains(rec.Region.Clusters, cluster)
}

// sameOwnership reports whether two values of a registry record give a region the same
// permissions.
func sameOwnership(a, b *Record) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Region.Removed == b.Region.Removed && (!a.Region.Removed || a.Region.Epoch == b.Region.Epoch) &&
		slices.Equal(a.Region.Clusters, b.Region.Clusters)
}

// reindex recomputes which region's sets are accepted, after a change of the registry.
func (c *Catalog) reindex(d *dirty) {
	for name, e := range c.entries {
		before := len(e.sets)
		e.sets = slices.DeleteFunc(e.sets, func(s acceptedSet) bool { return !c.mayWrite(s.region, s.Cluster) })
		if len(e.sets) < before {
			d.services[name] = struct{}{}
		}
	}
	for region, st := range c.regions {
		for _, r := range st.records {
			if set := r.Set; set != nil && c.entries[set.Service].find(set.Cluster) == nil && c.mayWrite(region, set.Cluster) {
				c.entry(set.Service).put(region, set)
				d.services[set.Service] = struct{}{}
			}
		}
	}
}
