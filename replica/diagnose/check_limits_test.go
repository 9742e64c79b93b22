package diagnose

import (
	"net/netip"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/internal/persistent"
)

var sizeUntested = finding{Severity: "warning", Code: "size-untested", Subject: "size of the federation"}

// addServiceWithCapacity adds a service that so many clusters export.
func addServiceWithCapacity(v *View, clusters int) {
	s := &catalog.Service{Name: catalog.ServiceName{Namespace: "shop", Name: "wide"}}
	regions := v.Conditions.Regions()
	for i := range clusters {
		address := netip.AddrFrom4([4]byte{10, 200, byte(i >> 8), byte(i)})
		set := &catalog.EndpointSet{Endpoints: []catalog.Endpoint{{Address: address}}}
		region := regions[i*len(regions)/clusters]
		s.Backends = append(s.Backends, catalog.Backend{Region: region, Set: set, Health: []catalog.Health{catalog.Healthy}})
	}
	v.Services = append(v.Services, s)
	v.Conditions.Policies = persistent.Of(map[string]catalog.Policy{s.Name.String(): {Capacity: &catalog.Capacity{RequestsPerEndpoint: 10}}})
}

var _ = registerCases(
	problemCase{
		name: "a large federation is within all limits",
		setup: func(v *View) {
			v.Usage = limits.Usage{
				Regions:        100,
				Clusters:       100,
				Replicas:       300,
				RegionReplicas: 3,
				Services:       100_000,
				Endpoints:      1_000_000,
				Objects:        2000,
			}
		},
		want:     []finding{sizeUntested},
		wantText: "100 regions, and 0 services",
	},
	problemCase{
		name: "a federation has the tested size",
		setup: func(v *View) {
			v.Usage.Regions = limits.TestedRegions
			addServiceWithCapacity(v, limits.TestedCapacities)
		},
	},
	problemCase{
		name:     "more services have a capacity than were tested",
		setup:    func(v *View) { addServiceWithCapacity(v, limits.TestedCapacities+1) },
		want:     []finding{sizeUntested},
		wantText: "3001 services with a capacity",
	},
	problemCase{
		name:  "endpoints are at nine tenths of their limit",
		setup: func(v *View) { v.Usage.Endpoints = limits.MaxEndpoints * 9 / 10 },
	},
	problemCase{
		name:     "endpoints are near their limit",
		setup:    func(v *View) { v.Usage.Endpoints = limits.MaxEndpoints*9/10 + 1 },
		want:     []finding{{Severity: "warning", Code: "limit-near", Subject: "endpoints of the federation"}},
		wantText: "1,080,001 endpoints",
	},
	problemCase{
		name:     "regions are at their limit",
		setup:    func(v *View) { v.Usage.Regions = limits.MaxRegions },
		want:     []finding{{Severity: "warning", Code: "limit-reached", Subject: "regions of the federation"}, sizeUntested},
		wantText: "federator region delete REGION",
	},
	problemCase{
		name:     "many regions lower the limit of objects",
		setup:    func(v *View) { v.Usage.Regions, v.Usage.Objects = 100, 6000 },
		want:     []finding{{Severity: "warning", Code: "limit-reached", Subject: "routes and policies of the federation"}, sizeUntested},
		wantText: "6,000 routes and policies",
	},
)
