package diagnose

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/failover/failback"
)

// withFailbackHeld returns a setup in which shop/checkout has recovered in eu-central, but traffic does not return before until.
// The zero time means that an operator must approve the return.
func withFailbackHeld(until time.Time) func(*View) {
	return func(v *View) {
		failure := catalog.Failure{Locality: catalog.Locality{Region: "eu-central"}, Failed: noon, Recovered: noon}
		v.Services[0].Holds = []catalog.Hold{{Failure: failure, SeenBy: "us-west", Until: until}}
	}
}

var _ = registerCases(
	problemCase{
		name: "a zone is evacuated",
		setup: func(v *View) {
			e := catalog.ScopedEvacuation{Scope: catalog.Scope{Region: "eu-central", Zone: "a"}, Target: 250_000, Started: noon}
			o := object(catalog.KindScopedEvacuation, "eu-central/a", e)
			snapshotOf[*evacuation.Snapshot](v).Scoped = []*catalog.ActiveEvacuation{{ScopedEvacuation: e, Object: o}}
			v.KnownRegions = v.Conditions.Regions()
		},
		wantStatus: `zone:"a"`,
	},
	problemCase{
		name:       "a failback is delayed",
		setup:      withFailbackHeld(noon.Add(time.Minute)),
		wantStatus: "federator failback eu-central",
	},
	problemCase{
		name:     "a failback waits for an operator",
		setup:    withFailbackHeld(time.Time{}),
		want:     []finding{{Severity: "warning", Code: "failback-waiting", Subject: "locality eu-central"}},
		wantText: "shop/checkout",
	},
	problemCase{
		name: "a region has seen too many failures",
		setup: func(v *View) {
			o := object(catalog.KindFailures, "us-west", catalog.FailureRecord{Incomplete: true})
			o.Version.Region = "us-west"
			v.KnownRegions = v.Conditions.Regions()
			v.Objects = append(v.Objects, o)
		},
		want:     []finding{{Severity: "warning", Code: "failback-incomplete", Subject: "region us-west"}},
		wantText: "returns at once",
	},
	problemCase{
		name: "a region flaps",
		setup: func(v *View) {
			// Only eu-central has had all three outages within the last ten minutes.
			snapshotOf[*failback.Snapshot](v).Outages = map[string][]time.Time{
				"eu-central": {noon.Add(-9 * time.Minute), noon.Add(-time.Minute), noon},
				"asia-east":  {noon.Add(-11 * time.Minute), noon.Add(-time.Minute), noon},
			}
		},
		want:     []finding{{Severity: "warning", Code: "region-flapping", Subject: "region eu-central"}},
		wantText: "3 times",
	},
)
