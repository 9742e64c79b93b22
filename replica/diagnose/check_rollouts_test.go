package diagnose

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/failover/rollout/rolloutrun"
)

// withRollout adds the rollout r1 of shop/checkout to v2. The ballot b is the progress of west, its only region.
func withRollout(b canary.Ballot) func(*View) {
	name := traffic.Name{Namespace: "shop", Name: "checkout"}
	r := &canary.Rollout{
		ID:       "r1",
		Service:  name,
		From:     name,
		Sequence: 1,
		Members:  []string{"west"},
		Spec:     canary.Spec{Strategy: canary.Strategy{To: "v2"}}.WithDefaults(),
	}
	b.Rollout = r.ID
	b.Region = "west"
	b.Granted = noon
	return func(v *View) {
		snapshotOf[*rolloutrun.Snapshot](v).Histories = []canary.History{
			canary.Merge("west", canary.Active{Service: name, Backend: name}, []*canary.Rollout{r}, []*canary.Ballot{&b}),
		}
	}
}

var _ = registerCases(
	problemCase{
		name:       "a rollout waits for its interval",
		setup:      withRollout(canary.Ballot{Hold: canary.Hold{Code: canary.HoldInterval, Since: noon.Add(-time.Hour)}}),
		wantStatus: "federator rollout status r1",
	},
	problemCase{
		name: "a rollout gets no reports from clients",
		setup: withRollout(canary.Ballot{
			Hold: canary.Hold{Code: canary.HoldNoClients, Message: "no client reports", Since: noon.Add(-time.Hour)},
		}),
		want:     []finding{{Severity: "warning", Code: "rollout-stuck", Subject: "rollout r1"}},
		wantText: "region west holds: no client reports",
	},
	problemCase{
		name: "a rollout was rolled back",
		setup: withRollout(canary.Ballot{
			Abort: &canary.Abort{State: canary.RolledBack, Region: "west", Reason: "too many errors", At: noon},
		}),
		wantStatus: "federator rollout report r1",
	},
	problemCase{
		name: "the active backend is not exported",
		setup: func(v *View) {
			name := v.Services[0].Name
			snapshotOf[*rolloutrun.Snapshot](v).Histories = []canary.History{{
				Active: canary.Active{
					Service: traffic.Name(name),
					Backend: traffic.Name(catalog.ServiceName{Namespace: name.Namespace, Name: "v2"}),
					Rollout: "r1",
				},
			}}
		},
		want:     []finding{{Severity: "warning", Code: "active-backend-missing", Subject: "service shop/checkout"}},
		wantText: "as rollout r1 decided",
	},
)
