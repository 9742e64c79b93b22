package diagnose

import (
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/canary"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/rollout/rolloutrun"
)

func withRollout(b canary.Ballot) func(*View) {
	name := traffic.Name{Namespace: "shop", Name: "checkout"}
	r := &canary.Rollout{ID: "r1", Service: name, From: name, Sequence: 1, Members: []string{"west"}, Spec: canary.Spec{Strategy: canary.Strategy{To: "v2"}}.WithDefaults()}
	b.Rollout, b.Region, b.Granted = r.ID, "west", noon
	return func(v *View) {
		snapshotOf[*rolloutrun.Snapshot](v).Histories = []canary.History{canary.Merge("west", canary.Active{Service: name, Backend: name}, []*canary.Rollout{r}, []*canary.Ballot{&b})}
	}
}

var _ = provoke(
	problemCase{"a rollout waits for its interval", withRollout(canary.Ballot{Hold: canary.Hold{Code: canary.HoldInterval, Since: noon.Add(-time.Hour)}}),
		"info rollout-running rollout r1", "federator rollout status r1"},
	problemCase{"a rollout has no evidence", withRollout(canary.Ballot{Hold: canary.Hold{Code: canary.HoldNoClients, Message: "no client reports", Since: noon.Add(-time.Hour)}}),
		"warning rollout-stuck rollout r1", "region west holds: no client reports"},
	problemCase{"a rollout was rolled back", withRollout(canary.Ballot{Abort: &canary.Abort{State: canary.RolledBack, Region: "west", Reason: "too many errors", At: noon}}),
		"info rollout-rolled-back rollout r1", "too many errors"},
	problemCase{"the active backend is not exported", func(v *View) {
		name := v.Services[0].Name
		snapshotOf[*rolloutrun.Snapshot](v).Histories = []canary.History{{Active: canary.Active{Service: traffic.Name(name), Backend: traffic.Name(catalog.ServiceName{Namespace: name.Namespace, Name: "v2"}), Rollout: "r1"}}}
	}, "warning active-backend-missing service shop/checkout", "as rollout r1 decided"},
)
