package drillrun

import (
	"testing"

	"github.com/federator/federator/catalog"
)

func TestMayBeCutOff(t *testing.T) {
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
		if got := mayBeCutOff(conditions, []string{"east", "west"}); got != c.want {
			t.Errorf("east is %s and west is %s: got %t, want %t", c.east, c.west, got, c.want)
		}
	}
}
