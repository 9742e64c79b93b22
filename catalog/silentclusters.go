package catalog

import "maps"

// SetSilentClusters records the clusters whose replicas are all unreachable, each with its region. Their backends are stale.
func (c *Catalog) SetSilentClusters(regionOf map[string]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	dirty := newDirty()
	for _, clusters := range []map[string]string{c.silentClusters, regionOf} {
		for cluster, region := range clusters {
			if c.silentClusters[cluster] != regionOf[cluster] {
				c.services.touchCluster(region, cluster, dirty)
			}
		}
	}
	c.silentClusters = maps.Clone(regionOf)
	c.settle(dirty)
}

// UnownedClusters returns the clusters that once had a health owner and have none now, each with its region.
func (c *Catalog) UnownedClusters() (regionOf map[string]string) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	regionOf = map[string]string{}
	for cluster, o := range c.overlays {
		if o.unowned {
			regionOf[cluster] = o.region
		}
	}
	return regionOf
}
