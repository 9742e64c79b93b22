package diagnose

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/primary"
	"github.com/federator/federator/federation/feature"
)

// withPrimary returns a setup in which shop/checkout has one writer, and us-west has been its primary for an hour.
func withPrimary(west, central catalog.Health, standbys ...string) func(*View) {
	return func(v *View) {
		v.Features = append(v.Features, feature.Check(primary.Check))
		v.Services[0] = twoRegionService("checkout", west, central)
		v.Services[0].Primary = &catalog.Primary{
			PrimaryRecord: catalog.PrimaryRecord{Region: "us-west"},
			Version:       catalog.ObjectVersion{Generation: 1, HLC: noon.Add(-time.Hour).UnixNano()},
			Standbys:      standbys,
			Serving:       "us-west",
		}
		for _, b := range v.Services[0].Backends {
			b.Set.Check = &catalog.Check{Kind: catalog.CheckHTTP}
		}
	}
}

var _ = registerCases(
	problemCase{name: "a standby fails its check", setup: withPrimary(catalog.Healthy, catalog.Unhealthy, "eu-central")},
	problemCase{
		name:  "no standby was seen",
		setup: withPrimary(catalog.Healthy, catalog.Unhealthy),
		want:  []finding{{Severity: "warning", Code: "no-standby", Subject: "service shop/checkout"}},
	},
	problemCase{
		name:     "two regions take writes",
		setup:    withPrimary(catalog.Healthy, catalog.Healthy),
		want:     []finding{{Severity: "error", Code: "two-primaries", Subject: "service shop/checkout"}},
		wantText: "the traffic goes to us-west",
	},
	problemCase{
		name:     "only a former primary takes writes",
		setup:    withPrimary(catalog.Unhealthy, catalog.Healthy),
		want:     []finding{{Severity: "error", Code: "no-primary", Subject: "service shop/checkout"}},
		wantText: "federator promote shop/checkout --to eu-central --force",
	},
)
