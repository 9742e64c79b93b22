package whatif

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/federator/federator/catalog"
)

// Need is the size at which a cluster's part of a service survives the worst single loss.
type Need struct {
	// Service is the one that has the endpoints. In a split, that is a version.
	Service           catalog.ServiceName
	Cluster, Region   string
	Available, Needed int
}

// Needs returns those of the services that declare a capacity and have a demand, ordered by service and cluster.
//
// An autoscaler may follow the result, so it must not depend on the number of endpoints or on their health. The real
// division does: a small cluster gets little traffic, and would therefore stay small. So each region needs what its
// clients would send it if it had room, plus an equal part of the largest other region's traffic. A capacity sends the
// traffic of a lost region to wherever there is room, so any division of that reserve would do.
func Needs(services []*catalog.Service, c *catalog.Conditions) []Need { return needsAt(services, c, 1) }

// needsAt is like [Needs], for a multiple of the demand.
func needsAt(services []*catalog.Service, c *catalog.Conditions, factor float64) []Need {
	var needs []Need
	for _, s := range c.WithPolicy(services, catalog.Policy.HasCapacity) {
		byVersion := map[catalog.ServiceName][]catalog.Demand{}
		for _, d := range scaled(demandOf(s, c), factor) {
			byVersion[d.Version] = append(byVersion[d.Version], d)
		}
		for name, demand := range byVersion {
			policy, _ := c.Policy(s.Name)
			needs = append(needs, needsOf(cmp.Or(name, s.Name), backendsOf(s, name), policy, c, demand)...)
		}
	}
	slices.SortFunc(needs, func(a, b Need) int { return cmp.Or(a.Service.Compare(b.Service), cmp.Compare(a.Cluster, b.Cluster)) })
	// A version may serve several services.
	sums := needs[:0]
	for _, n := range needs {
		if last := len(sums) - 1; last >= 0 && sums[last].Service == n.Service && sums[last].Cluster == n.Cluster {
			sums[last].Needed += n.Needed
		} else {
			sums = append(sums, n)
		}
	}
	return sums
}

// backendsOf returns the clusters of a version, or those of the service itself for a zero name.
func backendsOf(s *catalog.Service, version catalog.ServiceName) (backends []catalog.Backend) {
	add := func(more []catalog.Backend) {
		for _, b := range more {
			if b.Set != nil && !slices.ContainsFunc(backends, func(o catalog.Backend) bool { return o.Set.Cluster == b.Set.Cluster }) {
				backends = append(backends, b)
			}
		}
	}
	if version == (catalog.ServiceName{}) {
		add(s.Backends)
	}
	for _, v := range s.Versions {
		if v.Name == version {
			add(v.Backends)
		}
	}
	slices.SortFunc(backends, func(a, b catalog.Backend) int {
		return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.Set.Cluster, b.Set.Cluster))
	})
	return backends
}

func needsOf(name catalog.ServiceName, backends []catalog.Backend, policy catalog.Policy, c *catalog.Conditions, demand []catalog.Demand) []Need {
	usual := usualTraffic(name, backends, policy, c, demand)
	clusters := map[string]float64{}
	for _, b := range backends {
		clusters[b.Region]++
	}
	var needs []Need
	for i := range backends {
		b := &backends[i]
		own, serves := usual[b.Region]
		if !serves {
			continue
		}
		n := Need{Service: name, Cluster: b.Set.Cluster, Region: b.Region}
		var weights float64
		for j := range b.Set.Endpoints {
			weights += float64(max(1, b.Set.Endpoints[j].Weight))
			if b.HealthOf(j).Available() {
				n.Available++
			}
		}
		perEndpoint := float64(policy.Capacity.RequestsPerEndpoint) * max(1, weights/float64(max(1, len(b.Set.Endpoints))))
		var largestOther float64
		for region, rate := range usual {
			if region != b.Region {
				largestOther = max(largestOther, rate)
			}
		}
		if len(usual) > 1 {
			n.Needed = roundUp((own + largestOther/float64(len(usual)-1)) / clusters[b.Region] / perEndpoint)
		} else {
			n.Needed = neededInZones(b, backends, own/perEndpoint)
		}
		needs = append(needs, n)
	}
	return needs
}

// roundUp returns at least 1. It ignores the error of shares in parts per million.
func roundUp(endpoints float64) int {
	return int(min(math.MaxInt32, max(1, math.Ceil(endpoints-0.001))))
}

// usualTraffic returns the requests per second of each region that may serve, if all were healthy, equally large and had room.
func usualTraffic(
	name catalog.ServiceName, backends []catalog.Backend, policy catalog.Policy, c *catalog.Conditions, demand []catalog.Demand,
) map[string]float64 {
	ideal := &catalog.Service{Name: name}
	for _, b := range backends {
		if len(ideal.Backends) == 0 || ideal.Backends[len(ideal.Backends)-1].Region != b.Region {
			set := &catalog.EndpointSet{SetKey: b.Set.SetKey, Endpoints: []catalog.Endpoint{{Weight: math.MaxUint16, Health: catalog.Healthy}}}
			ideal.Backends = append(ideal.Backends, catalog.Backend{Region: b.Region, Set: set, Health: []catalog.Health{catalog.Healthy}})
		}
	}
	var clients []catalog.Demand // without their version, which ideal stands for
	for _, d := range demand {
		clients = append(clients, catalog.Demand{Client: d.Client, RequestsPerSecond: d.RequestsPerSecond})
	}
	policy.Capacity = &catalog.Capacity{RequestsPerEndpoint: math.MaxUint32}
	calm := withPolicy(&catalog.Conditions{Region: c.Region, RTT: c.RTT, Distances: c.Distances}, policy)
	rates := map[string]float64{}
	for _, l := range loadsOf(ideal, calm, clients) {
		rates[l.Region] += l.Requests
	}
	return rates
}

// neededInZones returns the endpoints that one cluster needs so that a service in a single region survives the loss of a
// zone. busy is the number of endpoints that its traffic fills.
func neededInZones(own *catalog.Backend, backends []catalog.Backend, busy float64) int {
	zonesOf := func(b *catalog.Backend) []string {
		zones := map[string]bool{}
		for i := range b.Set.Endpoints {
			zones[b.Set.Endpoints[i].Zone] = true
		}
		return slices.Collect(maps.Keys(zones))
	}
	clusters := map[string]float64{}
	for i := range backends {
		if backends[i].Region == own.Region {
			for _, zone := range zonesOf(&backends[i]) {
				clusters[zone]++
			}
		}
	}
	perZone := busy / float64(max(1, len(clusters)-1))
	if len(clusters) == 0 {
		return roundUp(busy)
	}
	needed := 0
	for _, zone := range zonesOf(own) {
		needed += roundUp(perZone / clusters[zone])
	}
	return max(1, needed)
}
