package catalog

import (
	"maps"
	"slices"
)

// servicesByCluster holds the names of the services that each cluster publishes, by region and then by cluster.
type servicesByCluster map[string]map[string]map[ServiceName]struct{}

// move updates the index when the backends of a service change from old to next. Both are ordered by region and cluster.
func (index servicesByCluster) move(name ServiceName, old, next []Backend) {
	for len(old) > 0 || len(next) > 0 {
		order := len(next) - len(old) // if a list is empty: negative removes the rest of old, and positive adds the rest of next
		if len(old) > 0 && len(next) > 0 {
			order = compareClusters(old[0].Region, old[0].Set.Cluster, next[0].Region, next[0].Set.Cluster)
		}
		switch {
		case order < 0:
			index.remove(old[0].Region, old[0].Set.Cluster, name)
			old = old[1:]
		case order > 0:
			index.add(next[0].Region, next[0].Set.Cluster, name)
			next = next[1:]
		default:
			old, next = old[1:], next[1:]
		}
	}
}

func (index servicesByCluster) add(region, cluster string, name ServiceName) {
	if index[region] == nil {
		index[region] = map[string]map[ServiceName]struct{}{}
	}
	if index[region][cluster] == nil {
		index[region][cluster] = map[ServiceName]struct{}{}
	}
	index[region][cluster][name] = struct{}{}
}

func (index servicesByCluster) remove(region, cluster string, name ServiceName) {
	delete(index[region][cluster], name)
	if len(index[region][cluster]) == 0 {
		delete(index[region], cluster)
	}
	if len(index[region]) == 0 {
		delete(index, region)
	}
}

// Backends returns one cluster's part of every service, in no order.
func (c *Catalog) Backends(region, cluster string) []Backend {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.services.backends(region, cluster)
}

func (table *serviceTable) backends(region, cluster string) []Backend {
	names := table.byCluster[region][cluster]
	out := make([]Backend, 0, len(names))
	for name := range names {
		for _, b := range table.published(name).Backends {
			if b.Region == region && b.Set.Cluster == cluster {
				out = append(out, b)
			}
		}
	}
	return out
}

// Exporting returns the clusters through which a region exports services, in no order.
func (c *Catalog) Exporting(region string) []string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	out := make([]string, 0, len(c.services.byCluster[region]))
	out = slices.AppendSeq(out, maps.Keys(c.services.byCluster[region]))
	return out
}

// exports reports whether a region has published the endpoint with that ID for a cluster's service.
func (rs *regionRecords) exports(region, cluster string, service ServiceName, endpoint string) bool {
	r := rs.regions[region].setRecord(RecordSet, SetKey{Cluster: cluster, Service: service})
	return r != nil && slices.ContainsFunc(r.Set.Endpoints, func(e Endpoint) bool { return e.ID == endpoint })
}

// touchCluster marks all services of a cluster for rebuilding, because their health or staleness may have changed.
func (table *serviceTable) touchCluster(region, cluster string, d *dirty) {
	for name := range table.byCluster[region][cluster] {
		table.touchSet(SetKey{cluster, name}, d)
	}
}

func (table *serviceTable) touchRegion(region string, d *dirty) {
	for cluster := range table.byCluster[region] {
		table.touchCluster(region, cluster, d)
	}
}
