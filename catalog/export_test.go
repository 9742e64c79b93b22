package catalog

import "strings"

// Refused returns a cluster's exports that the rules reject, each with the names of those
// rules joined by ", ". A watch reports a service when that changes.
func (c *Catalog) Refused(cluster string) map[ServiceName]string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	out := map[ServiceName]string{}
	for name := range c.refusals.byCluster[cluster] {
		for _, r := range c.refusals.byName[name] {
			if r.Cluster == cluster {
				out[name] = strings.Join(r.Rules, ", ")
			}
		}
	}
	return out
}
