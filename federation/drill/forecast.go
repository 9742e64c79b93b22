package drill

import (
	"fmt"
	"math"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/brief"
)

// Traffic holds measured requests per second, by service and by the region of the clients.
type Traffic map[catalog.ServiceName]map[string]float64

// measured returns the request rate of a service in each region of [evaluator.clients], and their sum.
func (j *evaluator) measured(service string) (rates []float64, total float64) {
	name, _ := catalog.ParseServiceName(service) // it is the name of a catalog.Service
	for _, region := range j.clients {
		rate := j.w.Traffic[name][region]
		rates, total = append(rates, rate), total+rate
	}
	return rates, total
}

// measuredServices returns how many of the groups' services have measured traffic, and its rate.
func (j *evaluator) measuredServices(groups []Group) (count int, perSecond float64) {
	if len(j.w.Traffic) == 0 {
		return 0, 0
	}
	for i := range groups {
		for _, service := range groups[i].Services {
			if _, total := j.measured(service); total > 0 {
				count, perSecond = count+1, perSecond+total
			}
		}
	}
	return count, perSecond
}

// forecast returns the load of each region over all groups, and sets the Load of each group.
//
// Each client region of each service counts with its measured request rate. A service without
// measurements counts like the average measured one, with the same rate from every region.
func (j *evaluator) forecast(groups []Group) []Load {
	count, perSecond := j.measuredServices(groups)
	if count == 0 {
		return sum(groups)
	}
	assumed := perSecond / float64(count*len(j.clients))
	var clients []Client
	var weights []float64
	for i := range groups {
		g := &groups[i]
		byRegion := make([]float64, len(j.clients))
		for _, service := range g.Services {
			rates, total := j.measured(service)
			for k, rate := range rates {
				if total == 0 {
					rate = assumed
				}
				byRegion[k] += rate
			}
		}
		g.Load = weightedLoad(g.Clients, byRegion)
		clients, weights = append(clients, g.Clients...), append(weights, byRegion...)
	}
	return weightedLoad(clients, weights)
}

// weightedLoad returns the weighted mean of the clients' loads, without the places that get nothing.
func weightedLoad(clients []Client, weights []float64) []Load {
	var total float64
	for _, w := range weights {
		total += w
	}
	const precision = 1 << 30
	all := newLoadTable()
	for i, c := range clients {
		weight := uint64(math.Round(weights[i] / total * precision))
		for _, l := range c.Load {
			k := all.at(l.Place, l.Drilled)
			all.sums[k].before += uint64(l.Before) * weight
			all.sums[k].after += uint64(l.After) * weight
		}
	}
	return slices.DeleteFunc(all.list(precision), func(l Load) bool { return l.Before == 0 && l.After == 0 })
}

// trafficAssumption says what the loads of a plan rest on.
func (p *Plan) trafficAssumption() string {
	if p.Measured == 0 {
		return "clients in every region send the same amount of traffic to every service"
	}
	text := fmt.Sprintf("all traffic is distributed like the %.1f requests per second that xDS clients report for %s", p.RequestsPerSecond, brief.Count(p.Measured, "service"))
	if p.Measured < p.Concerned {
		text += ", and each other service gets their average, equally from every region"
	}
	return text
}
