package diagnose

import (
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/evacuation"
	"github.com/federator/federator/internal/failback"
)

func holdEurope(until time.Time) func(*View) {
	return func(v *View) {
		failure := catalog.Failure{Locality: catalog.Locality{Region: "eu-central"}, Failed: noon, Recovered: noon}
		v.Services[0].Holds = []catalog.Hold{{Failure: failure, SeenBy: "us-west", Until: until}}
	}
}

var _ = provoke(
	problemCase{"a replica cannot follow a scoped evacuation", func(v *View) {
		e := catalog.ScopedEvacuation{Scope: catalog.Scope{Region: "eu-central", Zone: "a"}, Target: 250_000, Started: noon}
		o := object(catalog.KindScopedEvacuation, "eu-central/a", e)
		snapshotOf[*evacuation.Snapshot](v).Scoped = []*catalog.ActiveEvacuation{{ScopedEvacuation: e, Object: o}}
		v.KnownRegions = v.Conditions.Regions()
		v.Members[0].MaxProtocol = 18
	}, "warning evacuation-not-followed region eu-central/a; info evacuated region eu-central/a", "asia-east (an older release runs on asia-east-0)"},
	problemCase{"a failback is delayed", holdEurope(noon.Add(time.Minute)), "info failback-delayed locality eu-central", "shop/checkout"},
	problemCase{"a failback waits for an operator", holdEurope(time.Time{}), "warning failback-waiting locality eu-central", "shop/checkout"},
	problemCase{"a region has seen too many failures", func(v *View) {
		o := object(catalog.KindFailures, "us-west", catalog.FailureRecord{Incomplete: true})
		o.Version.Region = "us-west"
		v.KnownRegions = v.Conditions.Regions()
		v.Objects = append(v.Objects, o)
	}, "warning failback-incomplete region us-west", "returns at once"},
	problemCase{"a region flaps", func(v *View) {
		snapshotOf[*failback.Snapshot](v).Outages = map[string][]time.Time{
			"eu-central": {noon.Add(-9 * time.Minute), noon.Add(-time.Minute), noon},
			"asia-east":  {noon.Add(-11 * time.Minute), noon.Add(-time.Minute), noon},
		}
	}, "warning region-flapping region eu-central", "3 times"},
)
