package catalog

import "net/netip"

// ClusterOf returns the cluster to which a client's address belongs, or "" if several clusters announce that network. own is the
// cluster of the replica that asks. It wins such a tie, and is also the result for an address in no known network.
func (c *Conditions) ClusterOf(client netip.Addr, own string) string {
	_, network, inside := c.Place(client, own)
	if inside || !network.IsValid() {
		return own
	}
	return c.NetworkClusters(own)[network.Masked()]
}

// NetworkClusters returns the cluster of each client network. If two clusters both announce 10.0.0.0/8, it belongs to own if that is
// one of them, and otherwise to the one in the region that c.Prefixes names. If both are in that region, its cluster is "".
func (c *Conditions) NetworkClusters(own string) map[netip.Prefix]string {
	clusters := make(map[netip.Prefix]string, len(c.Prefixes))
	for cluster, networks := range c.Networks {
		for _, n := range networks {
			if c.Prefixes[n.Prefix].Region != c.ClusterRegion[cluster] {
				continue
			}
			if other, known := clusters[n.Prefix.Masked()]; known && other != cluster {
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
