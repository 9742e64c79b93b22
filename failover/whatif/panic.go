package whatif

import (
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/locality"
)

// panicProblem says how panic mode would fail the requests to a service that keeps some endpoints, or returns "". during are
// the conditions of the outage. The text follows "which".
func panicProblem(f footprint, before, during *catalog.Conditions, lost Outage) string {
	s := f.service
	if keepsHealthyRegion(f, before, lost) { // this spares most services the resolutions
		return ""
	}
	damaged := lost.service(s)
	worst := 0.0
	for _, region := range before.Regions() {
		for _, client := range lost.clientsIn(region, before) {
			if share := failingShare(damaged, during, client); share > worst && share > failingShare(s, before, client) {
				worst = share
			}
		}
	}
	if worst < 0.005 {
		return ""
	}
	return fmt.Sprintf("would be in panic mode without %s, and send up to %.0f %% of its requests to endpoints that are down", lost, 100*worst)
}

// keepsHealthyRegion reports whether all endpoints of some region would stay healthy and in use, which rules out panic mode.
// It is false if a route leads to other endpoints, or selects some of the service's own by their cluster or port.
func keepsHealthyRegion(f footprint, c *catalog.Conditions, lost Outage) bool {
	s := f.service
	if c.Topology.Separate() {
		return false
	}
	for target := range s.Versions {
		if target != (traffic.Target{Service: traffic.Name(s.Name)}) || !hasSamePortsEverywhere(s) {
			return false
		}
	}
	return slices.ContainsFunc(f.remaining, func(region string) bool { return !lost.touches(region) && isWhollyHealthy(s, region) })
}

func hasSamePortsEverywhere(s *catalog.Service) bool {
	return !slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return b.Set == nil || !slices.Equal(b.Set.Ports, s.Ports) })
}

// isWhollyHealthy reports whether a service has endpoints in a region, and all of them are healthy.
func isWhollyHealthy(s *catalog.Service, region string) (found bool) {
	for i := range s.Backends {
		b := &s.Backends[i]
		for j := 0; b.Region == region && b.Set != nil && j < len(b.Set.Endpoints); j++ {
			if b.HealthOf(j) != catalog.Healthy {
				return false
			}
			found = true
		}
	}
	return found
}

// failingShare returns the part of a client's requests that panic mode sends to unavailable endpoints, from 0 to 1.
func failingShare(s *catalog.Service, c *catalog.Conditions, client catalog.Locality) (share float64) {
	res := locality.Resolve(locality.Input{Service: s, Conditions: c, Client: client, Port: SplitPort(s)})
	for _, p := range res.Priorities {
		if !p.Panic {
			continue
		}
		for _, l := range p.Localities {
			var failing, all float64
			for _, e := range l.Endpoints {
				all += float64(e.Weight)
				if !e.Health.Available() {
					failing += float64(e.Weight)
				}
			}
			share += float64(l.Weight) / locality.Unit * failing / max(1, all)
		}
	}
	return share
}
