package rolloutrun

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
)

func TestOnlyTheRegionThatStartedARolledBackObjectCanRetryIt(t *testing.T) {
	service, started := traffic.Name{Namespace: "shop", Name: "checkout"}, time.Unix(1000, 0)
	first := canary.Rollout{ID: "first", Service: service, From: service, Region: "west", Document: "shop/checkout", Created: started}
	history := canary.History{Rollouts: []*canary.View{{Rollout: first, State: canary.RolledBack}}}
	for region, starts := range map[string]bool{"west": true, "east": false} {
		p := &canary.Plan{Rollout: first}
		p.Rollout.Region = region
		compareWithHistory(p, history, Request{Document: first.Document, Since: started.Add(time.Hour)})
		if got := p.Unneeded == ""; got != starts {
			t.Errorf("an object that was created later in %s: starts = %t, want %t", region, got, starts)
		}
	}
}
