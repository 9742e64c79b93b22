package catalog

import "net/netip"

// ClusterOf returns the cluster in which a replica of cluster own places a client, or "" if that
// is ambiguous. A client outside all networks belongs to own.
func (c *Conditions) ClusterOf(client netip.Addr, own string) string {
	_, network, inside := c.Place(client, own)
	if inside || !network.IsValid() {
		return own
	}
	return c.NetworkClusters(own)[network.Masked()]
}

// NetworkClusters returns the cluster of each client network. It is empty for a network that several
// clusters announce in the region where its clients are placed, unless cluster own is one of them.
func (c *Conditions) NetworkClusters(own string) map[netip.Prefix]string {
	clusters := make(map[netip.Prefix]string, len(c.Prefixes))
	for cluster, networks := range c.Networks {
		for _, n := range networks {
			if c.Prefixes[n.Prefix].Region != c.ClusterRegion[cluster] {
				continue
			}
			if other, twice := clusters[n.Prefix.Masked()]; twice && other != cluster {
				clusters[n.Prefix.Masked()] = ""
			} else {
				clusters[n.Prefix.Masked()] = cluster
			}
		}
	}
	for _, n := range c.Networks[own] {
		clusters[n.Prefix.Masked()] = own
	}
	return clusters
}
