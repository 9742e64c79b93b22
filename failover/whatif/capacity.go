package whatif

import (
	"cmp"
	"math"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/locality"
)

// usualZones is the number of zones in a region for which memory is reserved.
const usualZones = 3

// Fill says how full the endpoints of a service in one region are. Rates are in requests per second.
type Fill struct {
	Region             string
	Requests, Capacity float64
}

// Percent returns how much of the capacity is used, rounded.
func (f Fill) Percent() float64 { return math.Round(100 * f.Requests / max(1, f.Capacity)) }

// Overloaded reports whether the requests exceed the capacity by more than rounding explains.
func (f Fill) Overloaded() bool { return f.Capacity > 0 && f.Percent() > 100 }

// SplitPort returns the first port whose traffic a route or rollout splits among several backends, or 0. Without a port, as for a
// DNS address query, a resolution could leave those backends out.
func SplitPort(s *catalog.Service) uint16 {
	if s.Traffic == nil || len(s.Traffic.Splits) == 0 {
		return 0
	}
	return s.Traffic.Splits[0].Port
}

// demandOf returns the reported, the declared and the queried demand of a service, by the region of the clients and by version. It is
// empty without a capacity. Zones are merged, because the cost of a division grows with the square of the clients.
func demandOf(s *catalog.Service, c *catalog.Conditions) []catalog.Demand {
	return demandDuring(s, c, nil)
}

// demandDuring is like [demandOf], but keeps the zones of a region that is lost in part. Its clients prefer their own zone, and
// so spill over later than those of other regions.
func demandDuring(s *catalog.Service, c *catalog.Conditions, lost Outage) (all []catalog.Demand) {
	if policy, _ := c.Policy(s.Name); policy.Capacity == nil {
		return nil
	}
	all = make([]catalog.Demand, 0, len(c.Reach)+usualZones)
	add := func(client catalog.Locality, version catalog.ServiceName, rate float64) {
		if !lost.splits(client.Region) {
			client.Zone = ""
		}
		if c.Isolated && client.Region != c.Region || rate < 0.5 { // an isolated region serves only its own clients
			return
		}
		if version == s.Name {
			version = catalog.ServiceName{}
		}
		i := len(all) - 1 // the zones of a region follow each other, so the last entry usually matches
		for i >= 0 && (all[i].Client != client || all[i].Version != version) {
			i--
		}
		if i < 0 {
			i = len(all)
			all = append(all, catalog.Demand{Client: client, Version: version})
		}
		all[i].RequestsPerSecond = uint32(min(math.MaxUint32, float64(all[i].RequestsPerSecond)+math.Round(rate)))
	}
	unreported := &catalog.Service{Name: s.Name} // without endpoints, so that the demand of a region is not divided among its zones
	for _, d := range s.Demand {
		if d.Source == catalog.Reported {
			add(d.Client, d.Version, float64(d.RequestsPerSecond))
		} else {
			unreported.Demand = append(unreported.Demand, d)
		}
	}
	for _, d := range locality.DemandOf(unreported, c) {
		var backends []traffic.Backend
		if splits := locality.SplitsOf(s, SplitPort(s), d.Client.Region); len(splits) > 0 {
			backends = splits[0].Backends
		}
		var total float64
		for _, b := range backends {
			total += float64(b.Weight)
		}
		if total == 0 {
			add(d.Client, s.Name, float64(d.RequestsPerSecond))
			continue
		}
		for _, b := range backends {
			add(d.Client, catalog.ServiceName(b.Service), float64(d.RequestsPerSecond)*float64(b.Weight)/total)
		}
	}
	return all
}

// scaled multiplies a demand in place.
func scaled(demand []catalog.Demand, factor float64) []catalog.Demand {
	for i := range demand {
		demand[i].RequestsPerSecond = uint32(min(math.MaxUint32, math.Ceil(factor*float64(demand[i].RequestsPerSecond)-1e-6)))
	}
	return demand
}

// HasDemand reports whether a service declares a capacity, and has a demand to compare it with.
func HasDemand(s *catalog.Service, c *catalog.Conditions) bool { return len(demandOf(s, c)) > 0 }

func totalOf(demand []catalog.Demand) (total float64) {
	for _, d := range demand {
		total += float64(d.RequestsPerSecond)
	}
	return total
}

// withPolicy returns conditions in which every service has one policy.
func withPolicy(c *catalog.Conditions, policy catalog.Policy) *catalog.Conditions {
	changed := *c
	changed.Policies = persistent.Of(map[string]catalog.Policy{catalog.DefaultPolicy: policy})
	return &changed
}

// loadsOf divides a demand among the localities of a service that declares a capacity.
func loadsOf(s *catalog.Service, c *catalog.Conditions, demand []catalog.Demand) []locality.Load {
	policy, _ := c.Policy(s.Name)
	policy.Capacity = &catalog.Capacity{RequestsPerEndpoint: policy.Capacity.RequestsPerEndpoint} // the demand has the rest
	loaded := *s
	loaded.Demand = demand
	return locality.Loads(locality.Input{Service: &loaded, Conditions: withPolicy(c, policy), Port: SplitPort(s)})
}

// fillsOf adds up loads, which are in order of locality, by region. Versions have separate capacities, so the fullest one
// stands for its region.
func fillsOf(loads []locality.Load) []Fill {
	fills := make([]Fill, 0, len(loads)/usualZones)
	var versions []traffic.Target // those of the current region
	var sums []Fill               // one for each of them
	for i, l := range loads {
		var version traffic.Target
		if l.Version != nil {
			version = *l.Version
		}
		at := slices.Index(versions, version)
		if at < 0 {
			at = len(versions)
			versions = append(versions, version)
			sums = append(sums, Fill{Region: l.Region})
		}
		sums[at].Requests += l.Requests
		sums[at].Capacity += l.Capacity
		if i+1 < len(loads) && loads[i+1].Region == l.Region {
			continue
		}
		if sums = slices.DeleteFunc(sums, func(f Fill) bool { return f.Capacity == 0 }); len(sums) > 0 {
			fills = append(fills, slices.MaxFunc(sums, func(a, b Fill) int {
				return cmp.Or(cmp.Compare(a.Percent(), b.Percent()), cmp.Compare(a.Requests, b.Requests))
			}))
		}
		versions, sums = versions[:0], sums[:0]
	}
	return fills
}

// Overloads returns the regions in which a service gets more requests than it can serve.
func Overloads(s *catalog.Service, c *catalog.Conditions) []Fill {
	demand := demandOf(s, c)
	if len(demand) == 0 {
		return nil
	}
	var capacity float64
	for _, l := range loadsOf(s, c, nil) {
		capacity += l.Capacity
	}
	if surelyFits(s, c, totalOf(demand), capacity) {
		return nil
	}
	return slices.DeleteFunc(fillsOf(loadsOf(s, c, demand)), func(f Fill) bool { return !f.Overloaded() })
}

// surelyFits reports whether the sums alone rule out an overload, which spares most services the division.
//
// They do not if versions or networks divide the capacity. Nor do they if the demand nearly fills it: the room that a division
// keeps for the users of a lost place can then overload one locality slightly, while another has some left.
func surelyFits(s *catalog.Service, c *catalog.Conditions, demand, capacity float64) bool {
	const evenUpTo = 0.9 // of the capacity; divide.go in the package locality derives it
	return len(s.Versions) == 0 && !c.Topology.Separate() && demand <= evenUpTo*capacity
}

// withoutDrills returns the conditions as they are once the running drills have ended.
func withoutDrills(c *catalog.Conditions) *catalog.Conditions {
	calm := *c
	calm.Drills = nil
	return &calm
}
