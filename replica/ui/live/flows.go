package live

import (
	"sync"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/locality"
)

const (
	// maxResolutions limits the work for the overview's flows. With more services times regions than
	// this, the flows are those of a sample.
	maxResolutions = 1500
	// minSample keeps one service from being more than a percent of the sample, however many regions there are.
	minSample = 100
)

// route is a client region and the region that it is sent to.
type route struct{ from, to string }

// resolvedRoutes returns the share of each client region's traffic that each region gets.
func resolvedRoutes(s *catalog.Service, cond *catalog.Conditions, ramp locality.Factors) map[route]float64 {
	shares := map[route]float64{}
	in := locality.Input{Service: s, Conditions: cond, Ramp: ramp, Divisions: new(locality.Divisions)}
	for from := range cond.Reach {
		in.Client = catalog.Locality{Region: from}
		for _, p := range locality.Resolve(in).Priorities {
			for _, l := range p.Localities {
				if l.Weight > 0 {
					shares[route{from, l.Region}] += float64(l.Weight)
				}
			}
		}
	}
	return shares
}

// flowsOf orders the routes, and scales those of each client region so that they sum to 1.
func flowsOf(shares map[route]float64, cond *catalog.Conditions) (flows []*livepb.Flow) {
	totals := map[string]float64{}
	regions := cond.Regions()
	for r, share := range shares {
		totals[r.from] += share
	}
	for _, from := range regions {
		for _, to := range regions {
			if share := shares[route{from, to}]; share > 0 {
				flows = append(flows, &livepb.Flow{
					From: from, To: to, Share: share / totals[from],
					FromOut: cond.Reach[from] == catalog.Out, ToOut: cond.Reach[to] == catalog.Out,
				})
			}
		}
	}
	return flows
}

// flowCache keeps the resolutions of the sampled services for all streams.
type flowCache struct {
	mu     sync.Mutex
	cond   *catalog.Conditions
	shares map[*catalog.Service]map[route]float64
}

// mean returns the flows of the average service, and the number of services that it rests on.
func (c *flowCache) mean(s *snapshot, rampOf func(catalog.ServiceName) locality.Factors) ([]*livepb.Flow, int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.shares
	if !locality.Equivalent(c.cond, s.cond) {
		known = nil
	}
	c.cond, c.shares = s.cond, make(map[*catalog.Service]map[route]float64, len(known))
	sum := map[route]float64{}
	sampled := sampleOfAllRegions(s.services, max(minSample, maxResolutions/max(1, len(s.cond.Reach))))
	for _, service := range sampled {
		ramp := rampOf(service.Name)
		shares, cached := known[service.Service]
		if !cached || len(ramp) > 0 {
			shares = resolvedRoutes(service.Service, s.cond, ramp)
		}
		if len(ramp) == 0 { // a ramp advances without a change in the catalog
			c.shares[service.Service] = shares
		}
		for r, share := range shares {
			sum[r] += share * service.weight
		}
	}
	return flowsOf(sum, s.cond), len(sampled)
}

// weighted is a service of a sample, and the number of services that it stands for.
type weighted struct {
	*catalog.Service
	weight float64
}

// sampleOfAllRegions returns a sample of n services, and one more for each region that has endpoints of none of
// them. Without those, a small region would seem to receive no traffic.
func sampleOfAllRegions(services []*catalog.Service, n int) (chosen []weighted) {
	covered := map[string]bool{}
	add := func(s *catalog.Service, weight float64) {
		chosen = append(chosen, weighted{s, weight})
		for i := range s.Backends {
			covered[s.Backends[i].Region] = true
		}
	}
	sampled := sample(services, n)
	for _, s := range sampled {
		add(s, float64(len(services))/float64(len(sampled)))
	}
	for _, s := range services {
		for i := range s.Backends {
			if b := &s.Backends[i]; !covered[b.Region] && len(b.Health) > 0 {
				add(s, 1)
			}
		}
	}
	return chosen
}

// sample returns one service from each of n equal parts of the list. Its position varies from part
// to part, so that a pattern in the names, such as a canary after each service, is not followed.
func sample(services []*catalog.Service, n int) []*catalog.Service {
	if len(services) <= n {
		return services
	}
	chosen := make([]*catalog.Service, n)
	for i := range chosen {
		first, end := i*len(services)/n, (i+1)*len(services)/n
		scattered := uint32(i) * 2654435761 >> 16 // multiplicative hashing
		chosen[i] = services[first+int(scattered)%(end-first)]
	}
	return chosen
}
