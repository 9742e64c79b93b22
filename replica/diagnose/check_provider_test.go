package diagnose

import (
	"errors"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/internal/persistent"
)

func withOutsideTraffic(v *View, regions ...string) {
	policy := catalog.Policy{OutsideTraffic: &catalog.OutsideTraffic{Regions: regions}}
	v.Conditions.Policies = persistent.Of(map[string]catalog.Policy{"shop/checkout": policy})
	v.Objects = append(v.Objects, object(catalog.KindPolicy, "shop/checkout", policy))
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
		want:     []finding{{Severity: "warning", Code: "policy-region", Subject: "policy shop/checkout"}},
		wantText: "eu-centrl",
	},
)
