package operator

import (
	"testing"

	"github.com/federator/federator/federation/catalog"
)

func TestHealthSourceOf(t *testing.T) {
	e := &catalog.Endpoint{ID: "e", Health: catalog.Healthy}
	bad := map[string]catalog.Health{"e": catalog.Unhealthy}
	for _, c := range []struct {
		name      string
		local     healthSources
		source    catalog.Health
		effective catalog.Health
		want      string
	}{
		{"nobody else", healthSources{}, catalog.Healthy, catalog.Healthy, "source"},
		{"the region", healthSources{table: bad}, catalog.Healthy, catalog.Unhealthy, "region"},
		{"gossip after the region", healthSources{table: bad, gossip: map[string]catalog.Health{"e": catalog.Healthy}}, catalog.Healthy, catalog.Healthy, "gossip"},
		{"our probes", healthSources{silent: true}, catalog.Healthy, catalog.Unhealthy, "probe"},
		{"our probes agree", healthSources{silent: true, table: bad}, catalog.Healthy, catalog.Unhealthy, "region"},
		{"draining stands", healthSources{table: bad}, catalog.Draining, catalog.Draining, "source"},
	} {
		e.Health = c.source
		if got := c.local.sourceOf(e, c.effective); got != c.want {
			t.Errorf("%s: expected %s, found %s", c.name, c.want, got)
		}
	}
}
