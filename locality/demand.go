package locality

import (
	"cmp"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// demandPart selects which of a service's demand (its clients' requests per second) counts against the capacity of the
// endpoints that are being resolved. Each version of a split gets only a part. The zero value is for a service without a split.
type demandPart struct {
	// version is the backend whose measured demand counts, unless everyVersion is set.
	version      catalog.ServiceName
	everyVersion bool
	// otherVersionsShare is the share of the unreported demand that goes to other versions, in parts per million.
	otherVersionsShare uint64
}

// demand returns the demand of the clients that compete for the plan's zones, with one entry for each locality.
func (p *plan) demand() []catalog.Demand {
	if p.outer != nil { // that resolution has applied the capacity
		return nil
	}
	all := slices.Grow(p.unreportedDemand(), len(p.in.Service.Demand))
	for _, d := range p.in.Service.Demand {
		if d.Source == catalog.Reported && (p.demandPart.everyVersion || d.Version == p.demandPart.version) {
			all = append(all, catalog.Demand{Client: d.Client, RequestsPerSecond: d.RequestsPerSecond})
		}
	}
	return p.competing(all)
}

// unreportedDemand returns the part of the service's unreported demand that falls on the plan's version.
func (p *plan) unreportedDemand() []catalog.Demand {
	all := unreportedDemand(p.policy.Capacity, p.in.Service)
	for i := range all {
		all[i].RequestsPerSecond = uint32(uint64(all[i].RequestsPerSecond) * (Unit - p.demandPart.otherVersionsShare) / Unit)
	}
	return all
}

// competing drops the demand that is cut off from the plan's client, and adds up the rest by locality. It changes the list.
func (p *plan) competing(all []catalog.Demand) []catalog.Demand {
	return sumDemand(slices.DeleteFunc(all, func(d catalog.Demand) bool { return p.isCutOff(d.Client.Region) }))
}

// isCutOff reports whether isolation or a network boundary keeps a region's clients from competing with this client for endpoints. A
// region that is out is not cut off: its users are about to arrive in the other regions, so its demand counts.
func (p *plan) isCutOff(region string) bool {
	if c := p.in.Conditions; c.Isolated && region != c.Region && region != p.client.Region {
		return true
	}
	return p.view.remote(region) && (p.view.directOnly || p.view.path(region).State != catalog.PathUp)
}

// unreportedDemand returns the demand of the clients that send no load reports: what the policy declares, and what its query has
// found. The demand of a whole region is divided among its zones by the weights of their endpoints, whatever their health.
func unreportedDemand(c *catalog.Capacity, s *catalog.Service) (all []catalog.Demand) {
	add := func(from catalog.Locality, rate uint32) {
		if from.Zone != "" {
			all = append(all, catalog.Demand{Client: from, RequestsPerSecond: rate})
			return
		}
		weights, _ := zoneWeights(s.Backends, from.Region)
		all = append(all, divideAmongZones(from.Region, uint64(rate), weights)...)
	}
	for written, rate := range c.UnreportedDemand {
		if from, err := catalog.ParseLocality(written); err == nil {
			add(from, rate)
		}
	}
	for _, d := range s.Demand {
		if d.Source == catalog.Queried && c.Load != nil {
			add(d.Client, d.RequestsPerSecond)
		}
	}
	return all
}

// zoneWeights adds up the weights of a region's endpoints by zone, for all endpoints and for the available ones.
func zoneWeights(backends []catalog.Backend, region string) (all, available map[string]uint64) {
	all, available = map[string]uint64{}, map[string]uint64{}
	for i := range backends {
		b := &backends[i]
		if b.Region != region || b.Set == nil {
			continue
		}
		for j := range b.Set.Endpoints {
			e := &b.Set.Endpoints[j]
			all[e.Zone] += weightOf(e)
			if b.HealthOf(j).Available() {
				available[e.Zone] += weightOf(e)
			}
		}
	}
	return all, available
}

// divideAmongZones divides the demand of a region by weight. Without weights, its clients have no zone.
func divideAmongZones(region string, rate uint64, weights map[string]uint64) (parts []catalog.Demand) {
	if len(weights) == 0 {
		weights = map[string]uint64{"": 1}
	}
	zones := slices.Sorted(maps.Keys(weights))
	prorate(min(rate, maxDemand), len(zones), func(i int) uint64 { return weights[zones[i]] }, func(i int, part uint64) {
		parts = append(parts, catalog.Demand{Client: catalog.Locality{Region: region, Zone: zones[i]}, RequestsPerSecond: uint32(part)})
	})
	return parts
}

// sumDemand sorts a list in place, adds up the entries of each locality and version, and drops those without requests.
func sumDemand(all []catalog.Demand) []catalog.Demand {
	slices.SortFunc(all, func(a, b catalog.Demand) int { return cmp.Or(a.Client.Compare(b.Client), a.Version.Compare(b.Version)) })
	sums := all[:0]
	for _, d := range all {
		if d.RequestsPerSecond == 0 {
			continue
		}
		if n := len(sums); n == 0 || sums[n-1].Client != d.Client || sums[n-1].Version != d.Version {
			sums = append(sums, catalog.Demand{Client: d.Client, Version: d.Version})
		}
		last := &sums[len(sums)-1]
		last.RequestsPerSecond = uint32(min(maxDemand, uint64(last.RequestsPerSecond)+uint64(d.RequestsPerSecond)))
	}
	return sums
}

// DemandOf returns the reported, the declared and the queried demand of a service, in order of locality and version. It is empty if
// the service's policy declares no capacity.
func DemandOf(s *catalog.Service, c *catalog.Conditions) []catalog.Demand {
	policy, _ := c.Policy(s.Name)
	if policy.Capacity == nil {
		return nil
	}
	all := unreportedDemand(policy.Capacity, s)
	for _, d := range s.Demand {
		if d.Source == catalog.Reported {
			all = append(all, d)
		}
	}
	return sumDemand(all)
}

// Load is the traffic of all clients in one locality of a service, in requests per second.
type Load struct {
	catalog.Locality
	// Version is the same as [Locality.Version].
	Version *traffic.Target
	// Endpoints counts the available endpoints, and Capacity is what they can serve.
	Endpoints int
	Capacity  float64
	// Demand is what the locality's own clients send to all localities and versions, and Requests is what it gets.
	Demand, Requests float64
}

// Loads returns what each locality of a service gets from the clients of all localities with demand, unless it is
// excluded. The result is in order of locality, and is nil if the service's policy declares no capacity. The input's
// Client, Cluster and Pin are not used.
func Loads(in Input) []Load {
	in.Client, in.Cluster, in.Pin = catalog.Locality{}, "", ""
	p := newPlan(in)
	if p.policy.Capacity == nil {
		return nil
	}
	if loads := p.loadsOfOneDivision(); loads != nil {
		return loads
	}
	return loadsOfEachClient(p.in, p.policy.Capacity)
}

// loadsOfOneDivision reads the shares of all clients from a single division. It returns nil unless they all compete for the same zones.
func (p *plan) loadsOfOneDivision() []Load {
	s, c := p.in.Service, p.in.Conditions
	isMixed := len(s.Versions)+len(p.in.Backends) > 0
	variesByRegion := len(s.Breakers)+len(s.Holds) > 0 || c.Topology != nil || c.Isolated
	if isMixed || variesByRegion || !p.followsCapacity() {
		return nil
	}
	defer p.release(p.borrow())
	p.gather()
	p.choose()
	if !p.anyAvailable() || p.panicVaries || len(p.partial) > 0 {
		return nil
	}
	known := p.demand()
	demand := p.withArrivals(known)
	p.zones = slices.DeleteFunc(p.zones, func(zone zonePlan) bool { return !p.isIncluded(&zone) })
	for i := range p.zones { // each claim ranks them for its own client
		p.zones[i].level = 0
	}
	zones, capacity := p.pools(p.levels(1))
	claims := p.divideDemand(demand, zones, capacity)
	if claims == nil {
		return nil
	}
	loads := make([]Load, len(zones))
	for i, zone := range zones {
		weight := float64(zone.weightHealthy)*float64(zone.factor)/Unit + float64(zone.weightDegraded)
		loads[i] = Load{Locality: zone.Locality, Endpoints: int(zone.available()), Capacity: weight * float64(capacityOf(p.policy.Capacity, 1))}
	}
	for _, d := range known { // arrivals only keep capacity free
		rate := float64(d.RequestsPerSecond)
		i, _ := slices.BinarySearchFunc(demand, d.Client, func(d catalog.Demand, at catalog.Locality) int { return d.Client.Compare(at) })
		for j, pool := range claims[i].pools {
			load := &loads[(claims[i].first+j)/2]
			load.Requests += rate * float64(pool.share) / Unit
			if pool.closeness != inOtherRegion && load.Locality == d.Client {
				load.Demand = rate
			}
		}
	}
	return loads
}

// loadsOfEachClient is like [Loads], and resolves the service again for each client.
func loadsOfEachClient(in Input, capacity *catalog.Capacity) []Load {
	demand := DemandOf(in.Service, in.Conditions)
	clients := []catalog.Locality{{Region: in.Conditions.Region}} // lists the capacities even if there is no demand
	for _, d := range demand {
		clients = lists.AppendNew(clients, d.Client)
	}
	in.Divisions = new(Divisions)
	var loads []Load
	demandFrom := map[catalog.Locality]float64{}
	for _, client := range clients {
		in.Client = client
		res := Resolve(in)
		for _, d := range demand {
			if d.Client == in.Client && res.divides(d.Version) {
				demandFrom[d.Client] += float64(d.RequestsPerSecond)
			}
		}
		for i := range res.Priorities {
			for j := range res.Priorities[i].Localities {
				l := &res.Priorities[i].Localities[j]
				index := slices.IndexFunc(loads, l.matchesLoad)
				if index < 0 {
					index = len(loads)
					loads = append(loads, l.emptyLoad(capacity))
				}
				loads[index].Requests += demandFrom[in.Client] * float64(l.Weight) / Unit
			}
		}
	}
	for i := range loads {
		loads[i].Demand = demandFrom[loads[i].Locality]
	}
	slices.SortStableFunc(loads, func(a, b Load) int { return a.Locality.Compare(b.Locality) })
	return loads
}

// divides reports whether the resolution covers the requests for a version: the service itself (the zero name) or a version in
// its split. A version that only a route's rule leads to, such as a match on a header, is resolved separately.
func (r *Resolution) divides(version catalog.ServiceName) bool {
	return version == catalog.ServiceName{} || slices.ContainsFunc(r.Versions, func(v Version) bool { return v.Service == version })
}

func (l *Locality) matchesLoad(load Load) bool {
	sameVersion := l.Version == load.Version || l.Version != nil && load.Version != nil && *l.Version == *load.Version
	return l.Locality == load.Locality && sameVersion
}

func (l *Locality) emptyLoad(c *catalog.Capacity) Load {
	load := Load{Locality: l.Locality, Version: l.Version}
	for i := range l.Endpoints {
		e := &l.Endpoints[i]
		if !e.Health.Available() {
			continue
		}
		capacity := float64(capacityOf(c, weightOf(e.Endpoint)))
		if e.Health == catalog.Healthy { // a locality that ramps up admits only a part of its healthy capacity
			capacity *= float64(l.Admitted) / Unit
		}
		load.Endpoints++
		load.Capacity += capacity
	}
	return load
}
