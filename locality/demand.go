package locality

import (
	"cmp"
	"maps"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/traffic"
)

// demandPart selects which of a service's demand (its clients' requests per second) counts against the capacity of the
// endpoints that are being resolved. Each version of a split gets only a part. The zero value is for a service without a split.
type demandPart struct {
	// version is the backend whose measured demand counts, unless everyVersion is set.
	version      catalog.ServiceName
	everyVersion bool
	// otherVersionsShare is the share of the declared demand that goes to other versions, in parts per million.
	otherVersionsShare uint64
	// none is set where another resolution has already applied the capacity.
	none bool
}

// demand returns the demand of the clients that compete for the plan's zones, with one entry for each locality.
func (p *plan) demand() []catalog.Demand {
	if p.demandPart.none {
		return nil
	}
	all := declaredDemand(p.policy.Capacity, p.in.Service.Backends)
	for i := range all {
		all[i].RequestsPerSecond = uint32(uint64(all[i].RequestsPerSecond) * (Unit - p.demandPart.otherVersionsShare) / Unit)
	}
	for _, d := range p.in.Service.Demand {
		if p.demandPart.everyVersion || d.Version == p.demandPart.version {
			all = append(all, catalog.Demand{Client: d.Client, RequestsPerSecond: d.RequestsPerSecond})
		}
	}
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

// declaredDemand returns the demand that a policy declares for clients that send no load reports. The demand of a whole region
// is divided among its zones by the weights of their endpoints, whatever their health.
func declaredDemand(c *catalog.Capacity, backends []catalog.Backend) (all []catalog.Demand) {
	for written, rate := range c.UnreportedDemand {
		from, err := catalog.ParseLocality(written)
		if err != nil {
			continue
		}
		weights := map[string]uint64{}
		for _, b := range backends {
			if from.Zone != "" || b.Region != from.Region || b.Set == nil {
				continue
			}
			for i := range b.Set.Endpoints {
				weights[b.Set.Endpoints[i].Zone] += weightOf(&b.Set.Endpoints[i])
			}
		}
		if len(weights) == 0 { // the demand names a zone, or its region has no endpoints
			weights[from.Zone] = 1
		}
		zones := slices.Sorted(maps.Keys(weights))
		prorate(uint64(rate), len(zones), func(i int) uint64 { return weights[zones[i]] }, func(i int, part uint64) {
			all = append(all, catalog.Demand{Client: catalog.Locality{Region: from.Region, Zone: zones[i]}, RequestsPerSecond: uint32(part)})
		})
	}
	return all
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

// DemandOf returns the measured and the declared demand of a service, in order of locality and version. It is empty if
// the service's policy declares no capacity.
func DemandOf(s *catalog.Service, c *catalog.Conditions) []catalog.Demand {
	policy, _ := c.Policy(s.Name)
	if policy.Capacity == nil {
		return nil
	}
	return sumDemand(append(declaredDemand(policy.Capacity, s.Backends), s.Demand...))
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

// Loads resolves a service for every locality with demand, and returns what each locality that is not excluded then
// gets. The result is in order of locality, and is nil if the service's policy declares no capacity. The input's
// Client, Cluster and Pin are not used.
func Loads(in Input) []Load {
	p := newPlan(in)
	if p.policy.Capacity == nil {
		return nil
	}
	in = p.in
	in.Cluster, in.Pin = "", ""
	demand := DemandOf(in.Service, in.Conditions)
	clients := []catalog.Locality{{Region: in.Conditions.Region}} // lists the capacities even if there is no demand
	for _, d := range demand {
		clients = appendNew(clients, d.Client)
	}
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
					loads = append(loads, l.emptyLoad(p.policy.Capacity))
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
		if removedByDrill := e.Drilled && l.Serving&ServeUndrilled != 0; removedByDrill || !isAvailable(e.Health) {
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
