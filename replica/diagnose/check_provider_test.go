package diagnose

import (
	"errors"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/outside"
)

func withOutsideTraffic(v *View, regions ...string) {
	v.KnownRegions = v.Conditions.Regions()
	v.Conditions.Policies = map[string]catalog.Policy{"shop/checkout": {OutsideTraffic: &catalog.OutsideTraffic{Regions: regions}}}
}

var _ = registerCases(
	problemCase{
		name: "the port for DNS providers is taken",
		setup: func(v *View) {
			withOutsideTraffic(v)
			snapshotOf[*outside.Snapshot](v).Fault = errors.New("listen tcp :7481: bind: address already in use")
		},
		want:     []finding{{Severity: "warning", Code: "outside-port-closed", Subject: "replica us-west-0"}},
		wantText: "7481",
	},
	problemCase{
		name:     "outside traffic names an unknown region",
		setup:    func(v *View) { withOutsideTraffic(v, "us-west", "eu-centrl") },
		want:     []finding{{Severity: "warning", Code: "outside-unknown-region", Subject: "policy shop/checkout"}},
		wantText: "eu-centrl",
	},
)
