package diagnose

import "github.com/federator/federator/internal/region/limits"

var _ = provoke(
	problemCase{"the federation has the measured size", func(v *View) {
		v.Usage = limits.Usage{Regions: 100, Clusters: 100, Replicas: 300, RegionReplicas: 3, Services: 100_000, Endpoints: 1_000_000, Objects: 2000}
	}, "", ""},
	problemCase{"endpoints are at nine tenths of their limit", func(v *View) { v.Usage.Endpoints = 1_080_000 }, "", ""},
	problemCase{"endpoints are near their limit", func(v *View) { v.Usage.Endpoints = 1_080_001 }, "warning limit-near endpoints of the federation", "1,080,001 endpoints"},
	problemCase{"regions are at their limit", func(v *View) { v.Usage.Regions = limits.MaxRegions }, "warning limit-reached regions of the federation", "federator region delete REGION"},
	problemCase{"many regions lower the limit of objects", func(v *View) { v.Usage.Regions, v.Usage.Objects = 100, 6000 },
		"warning limit-reached routes and policies of the federation", "6,000 routes and policies"},
)
