package drillrun

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
)

func TestAwaitsProbes(t *testing.T) {
	for _, c := range []struct {
		east, west catalog.Reach
		want       bool
	}{
		{catalog.Reachable, catalog.Reachable, false},
		{catalog.Silent, catalog.Reachable, false},
		{catalog.Silent, catalog.ControlPlaneLost, false},
		{catalog.Silent, catalog.Silent, true},
		{catalog.Out, catalog.Silent, true},
		{catalog.Out, catalog.Out, false}, // the probes have ended, and have not found the region isolated
	} {
		conditions := &catalog.Conditions{Reach: map[string]catalog.Reach{"east": c.east, "west": c.west}}
		if got := awaitsProbes(conditions, []string{"east", "west"}); got != c.want {
			t.Errorf("east is %s and west is %s: got %t, want %t", c.east, c.west, got, c.want)
		}
	}
}

func TestGuardAbortsWhileProbesArePending(t *testing.T) {
	v := standing(catalog.DrillRunning)
	for _, c := range []struct{ name, alarm, code string }{
		{name: "an alarm fires", alarm: "the alarm fires"},
		{name: "a gate closes", code: drill.GateClosed},
	} {
		w := &world{region: v.Region, probing: true}
		w.failing = func(string) string { return c.alarm }
		w.judge = func(catalog.Drill) []drill.Finding { return []drill.Finding{{Code: c.code, Severity: drill.Blocks}} }
		if w.guard(&v) == nil {
			t.Errorf("%s: the drill goes on", c.name)
		}
	}
}
