package drill

import (
	"fmt"
	"math"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
)

// Traffic holds measured requests per second, by service and by the region of the clients. A plan weights its loads by it.
type Traffic map[catalog.ServiceName]map[string]float64

// measured returns the request rate of a service in each region of [evaluator.clientRegions], and their sum.
func (ev *evaluator) measured(service string) (rates []float64, total float64) {
	name, _ := catalog.ParseServiceName(service) // cannot fail, because the name comes from the catalog
	byRegion := ev.world.Traffic[name]
	if demand := ev.declaredDemand[name]; demand != nil {
		byRegion = demand
	}
	for _, region := range ev.clientRegions {
		rate := byRegion[region]
		rates = append(rates, rate)
		total += rate
	}
	return rates, total
}

// noteDeclaredDemand handles a service whose policy declares or queries the demand of clients that send no load reports. It stores the declared
// and the reported demand together, which then replace the measured traffic.
func (ev *evaluator) noteDeclaredDemand(s *catalog.Service) {
	policy, _ := ev.before.Policy(s.Name)
	if policy.Capacity == nil || len(policy.Capacity.UnreportedDemand) == 0 && policy.Capacity.Load == nil {
		return
	}
	byRegion := map[string]float64{}
	for _, d := range locality.DemandOf(s, ev.before) {
		byRegion[d.Client.Region] += float64(d.RequestsPerSecond)
	}
	ev.declaredDemand[s.Name] = byRegion
}

// measuredServices returns how many of the groups' services have measured traffic, and its rate.
func (ev *evaluator) measuredServices(groups []Group) (count int, perSecond float64) {
	if len(ev.world.Traffic)+len(ev.declaredDemand) == 0 {
		return 0, 0
	}
	for i := range groups {
		for _, service := range groups[i].Services {
			if _, total := ev.measured(service); total > 0 {
				count++
				perSecond += total
			}
		}
	}
	return count, perSecond
}

// forecast returns the load of each region over all groups (of equally affected services), and sets each Group.Load.
//
// Each client region of each service counts with its measured request rate. A service without
// measurements counts like the average measured one, with the same rate from every region.
func (ev *evaluator) forecast(groups []Group) []Load {
	count, perSecond := ev.measuredServices(groups)
	if count == 0 {
		return meanLoad(groups)
	}
	assumed := perSecond / float64(count*len(ev.clientRegions)) // requests per second, for one service and one client region
	var clients []Client
	var weights []float64
	for i := range groups {
		g := &groups[i]
		byRegion := make([]float64, len(ev.clientRegions)) // requests per second, in the order of g.Clients
		for _, service := range g.Services {
			rates, total := ev.measured(service)
			for k, rate := range rates {
				if total == 0 {
					rate = assumed
				}
				byRegion[k] += rate
			}
		}
		g.Load = weightedLoad(g.Clients, byRegion)
		clients = append(clients, g.Clients...)
		weights = append(weights, byRegion...)
	}
	return weightedLoad(clients, weights)
}

// weightedLoad returns the weighted mean of the clients' loads, without the regions that get nothing.
func weightedLoad(clients []Client, weights []float64) []Load {
	var total float64
	for _, w := range weights {
		total += w
	}
	const precision = 1 << 30 // the weights become integers with this sum
	all := new(loadTable)
	for i, c := range clients {
		all.addWeighted(c.Load, uint64(math.Round(weights[i]/total*precision)))
	}
	return slices.DeleteFunc(all.list(precision), func(l Load) bool { return l.Before == 0 && l.After == 0 })
}

// trafficAssumption says what the loads of a plan rest on.
func (p *Plan) trafficAssumption(someDeclared bool) string {
	if p.Measured == 0 {
		return "clients in every region send the same amount of traffic to every service"
	}
	source := "xDS clients report"
	if someDeclared {
		source += " or policies declare"
	}
	text := fmt.Sprintf("all traffic is distributed like the %.1f requests per second that %s for %s",
		p.RequestsPerSecond, source, brief.Count(p.Measured, "service"))
	if p.Measured < p.Concerned { // some of the affected services have no measured traffic
		text += ", and each other service gets their average, equally from every region"
	}
	return text
}
