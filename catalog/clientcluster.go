package catalog

import "net/netip"

// ClusterOf returns the cluster whose network contains a client's address, or "" if that is ambiguous (see NetworkClusters).
// localCluster is the cluster of this replica. It is also the result for an address in no known network.
func (c *Conditions) ClusterOf(client netip.Addr, localCluster string) string {
	_, network, inLocalCluster := c.Place(client, localCluster)
	if inLocalCluster || !network.IsValid() {
		return localCluster
	}
	return c.NetworkClusters(localCluster)[network.Masked()]
}

// NetworkClusters returns the cluster of each client network. If two clusters announce the same network, localCluster is
// preferred, and then the cluster in the region that c.Prefixes names. If both are in that region, the network maps to "".
func (c *Conditions) NetworkClusters(localCluster string) map[netip.Prefix]string {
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
	for _, n := range c.Networks[localCluster] {
		clusters[n.Prefix.Masked()] = localCluster
	}
	return clusters
}
