package operator

import (
	"testing"

	"github.com/federator/federator/catalog"
)

// The health of an endpoint comes from its source, the region's table, gossip, or this replica's probes. Each overrides those
// before it, and sourceOf names the one that decided.
func TestHealthSourceOf(t *testing.T) {
	e := &catalog.Endpoint{ID: "e", Health: catalog.Healthy}
	bad := map[string]catalog.Health{"e": catalog.Unhealthy}
	for _, c := range []struct {
		name      string
		sources   healthSources
		source    catalog.Health
		effective catalog.Health
		want      string
	}{
		{name: "only the source", sources: healthSources{}, source: catalog.Healthy, effective: catalog.Healthy, want: "source"},
		{name: "the region", sources: healthSources{table: bad}, source: catalog.Healthy, effective: catalog.Unhealthy, want: "region"},
		{
			name:      "gossip after the region",
			sources:   healthSources{table: bad, gossip: map[string]catalog.Health{"e": catalog.Healthy}},
			source:    catalog.Healthy,
			effective: catalog.Healthy,
			want:      "gossip",
		},
		{
			name:      "local probes of an unreachable region",
			sources:   healthSources{probedHere: true},
			source:    catalog.Healthy,
			effective: catalog.Unhealthy,
			want:      "probe",
		},
		{
			name:      "local probes that agree are not named",
			sources:   healthSources{probedHere: true, table: bad},
			source:    catalog.Healthy,
			effective: catalog.Unhealthy,
			want:      "region",
		},
		{
			name:      "draining is not overridden",
			sources:   healthSources{table: bad},
			source:    catalog.Draining,
			effective: catalog.Draining,
			want:      "source",
		},
	} {
		e.Health = c.source
		if got := c.sources.sourceOf(e, c.effective); got != c.want {
			t.Errorf("%s: expected %s, found %s", c.name, c.want, got)
		}
	}
}
