package live

import (
	"sync"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/locality"
)

// maxResolutions limits the work for the overview's flows. With more services times regions than
// this, the flows are those of a sample.
const maxResolutions = 1500

// route is a client region and the region that it is sent to.
type route struct{ from, to string }

// resolvedRoutes returns the share of each client region's traffic that each region gets.
func resolvedRoutes(s *catalog.Service, cond *catalog.Conditions, ramp locality.Factors) map[route]float64 {
	shares := map[route]float64{}
	for from := range cond.Reach {
		resolved := locality.Resolve(locality.Input{Service: s, Conditions: cond, Client: catalog.Locality{Region: from}, Ramp: ramp})
		for _, p := range resolved.Priorities {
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
func flowsOf(shares map[route]float64, regions []string) (flows []*livepb.Flow) {
	totals := map[string]float64{}
	for r, share := range shares {
		totals[r.from] += share
	}
	for _, from := range regions {
		for _, to := range regions {
			if share := shares[route{from, to}]; share > 0 {
				flows = append(flows, &livepb.Flow{From: from, To: to, Share: share / totals[from]})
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
	sampled := sample(s.services, max(1, maxResolutions/max(1, len(s.cond.Reach))))
	for _, service := range sampled {
		ramp := rampOf(service.Name)
		shares, cached := known[service]
		if !cached || len(ramp) > 0 {
			shares = resolvedRoutes(service, s.cond, ramp)
		}
		if len(ramp) == 0 { // a ramp advances without a change in the catalog
			c.shares[service] = shares
		}
		for r, share := range shares {
			sum[r] += share
		}
	}
	return flowsOf(sum, s.cond.Regions()), len(sampled)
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
