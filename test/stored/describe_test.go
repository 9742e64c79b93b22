package stored

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill/drillstore"
	"github.com/federator/federator/test/support/must"
)

// describeCatalog returns what west serves from the cached regions at a time. That shows how today's code interprets the data.
func describeCatalog(t *testing.T, cached []catalog.Snapshot, now time.Time) string {
	t.Helper()
	c := drillstore.NewCatalog("west", "west")
	c.SetWallClock(now, now)
	for _, snapshot := range cached {
		must.OK(t, c.Reset(snapshot, now))
	}
	c.Tick(now)

	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }
	asJSON := func(value any) []byte { return must.Get(json.Marshal(value)) }
	for _, service := range c.Services() {
		for _, b := range service.Backends {
			line("service %s in %s: health %v %s", service.Name, b.Region, b.Health, asJSON(b.Set))
		}
	}
	for _, o := range c.Objects() {
		switch {
		case o.Kind == catalog.KindSignatureList || o.Kind == catalog.KindProvenance:
		case o.Deleted:
			line("deleted %s", o.ObjectKey)
		default:
			line("object %s: %.400s", o.ObjectKey, o.Spec)
		}
	}
	for _, s := range c.TrafficStatuses() {
		line("status of %s: %s", s.Origin, s.Acceptance.Reason)
	}
	for _, s := range c.AccessStatuses("e2e.example") {
		line("status of %s: %s, dry run %t", s.Origin, s.Acceptance.Reason, s.DryRun)
	}
	for _, p := range c.ClusterPolicies() {
		line("status of the cluster's policy for %s: %v", p.Service, p.Standing)
	}
	for _, d := range c.Drills() {
		line("drill %s: %v with %d ballots", d.ID, d.Recorded, len(d.Ballots))
	}
	for _, e := range c.ScopedEvacuations() {
		line("evacuation %s: %v, share %d", e.Object.ObjectKey, e.Phase, e.Share)
	}
	line("in effect: %d rollouts, %d maintenances, %d gates, %d schedules",
		len(c.Rollouts()), len(c.Maintenance()), len(drillstore.Gates(c)), len(drillstore.Schedules(c)))
	return text.String()
}
