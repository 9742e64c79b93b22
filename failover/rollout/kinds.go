package rollout

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/kinds"
)

// KindRollout is the name of the kind whose documents start rollouts.
const KindRollout = "Rollout"

// RolloutKind declares that kind.
func RolloutKind() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[canary.Spec]{
		Info: kinds.Info{
			Name:       KindRollout,
			Plural:     "rollouts",
			Namespaced: true,
			Role:       catalog.RoleOperator,
			Protocol:   raftprotocol.Traffic,
			Kubernetes: kinds.Resource{Component: kindindex.Core},
		},
		HasEnded: hasEnded,
		Required: []string{"service", "to"},
		Validate: func(_ string, s canary.Spec) []error { return catalog.ValidateRolloutSpec(s) },
		Columns: []kinds.Column[canary.Spec]{
			{Heading: "SERVICE", Value: func(s canary.Spec) string { return s.Service }},
			{Heading: "TO", Value: func(s canary.Spec) string { return s.To }},
			{Heading: "STEPS", Value: func(s canary.Spec) string { return canary.FormatSteps(s.WithDefaults().Steps) }},
			{Heading: "INTERVAL", Value: func(s canary.Spec) string { return s.WithDefaults().Interval.String() }},
		},
	})
}

// UnknownPhase is the status of a Rollout document whose rollout is not retained.
const UnknownPhase = "Unknown"

func hasEnded(phase string) bool {
	for _, final := range []canary.State{canary.Finished, canary.RolledBack, canary.Aborted, canary.Refused} {
		if phase == final.Phase() {
			return true
		}
	}
	return phase == UnknownPhase
}

// KindActiveBackend is the name of the kind that holds the result of a service's finished rollouts.
const KindActiveBackend = "ActiveBackend"

// ActiveBackend is the spec of that kind. The object has the name of its service.
type ActiveBackend struct {
	// Backend is the service of the same namespace that answers in its place.
	Backend string `json:"backend"`
}

// ActiveBackendKind declares that kind.
func ActiveBackendKind() *kinds.Kind {
	return kinds.Declare(kinds.Declaration[ActiveBackend]{
		Info: kinds.Info{
			Name: KindActiveBackend, Plural: "activebackends", Namespaced: true,
			StoredAs: catalog.KindActiveBackend, Role: catalog.RoleOperator, Protocol: raftprotocol.Traffic,
		},
		Required: []string{"backend"},
		Validate: func(_ string, a ActiveBackend) []error {
			return kinds.InField("backend", catalog.ValidateLabel("service", a.Backend))
		},
		Columns: []kinds.Column[ActiveBackend]{{Heading: "BACKEND", Value: func(a ActiveBackend) string { return a.Backend }}},
	})
}
