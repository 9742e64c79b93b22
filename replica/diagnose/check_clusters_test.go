package diagnose

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/reachability"
)

var _ = registerCases(problemCase{
	name: "no replica of a cluster answers",
	setup: func(v *View) {
		v.Services = append(v.Services, twoRegionService("cart", catalog.Healthy, catalog.Healthy))
		v.Features = append(v.Features, reachability.Snapshot{"eu-central-0": {Region: "eu-central", Since: noon, Answering: 1}})
	},
	want:     []finding{{Severity: "error", Code: "cluster-unreachable", Subject: "cluster eu-central-0 of eu-central"}},
	wantText: "1 of its 1 endpoints answer",
}, problemCase{
	name: "a cluster without endpoints does not answer",
	setup: func(v *View) {
		v.Features = append(v.Features, reachability.Snapshot{"eu-central-0": {Region: "eu-central", Since: noon}})
	},
})
