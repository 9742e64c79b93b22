package diagnose

import "github.com/federator/federator/internal/region/limits"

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
		want:     []finding{{Severity: "warning", Code: "limit-reached", Subject: "regions of the federation"}},
		wantText: "federator region delete REGION",
	},
	problemCase{
		name:     "many regions lower the limit of objects",
		setup:    func(v *View) { v.Usage.Regions, v.Usage.Objects = 100, 6000 },
		want:     []finding{{Severity: "warning", Code: "limit-reached", Subject: "routes and policies of the federation"}},
		wantText: "6,000 routes and policies",
	},
)
