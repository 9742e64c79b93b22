package kinds

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/rollout/canary"
)

// KindRollout is the name of the kind whose documents start rollouts.
const KindRollout = "Rollout"

func rollout() *Kind {
	return Declare(Declaration[canary.Spec]{
		Info:     Info{Name: KindRollout, Plural: "rollouts", Namespaced: true, Role: catalog.RoleOperator},
		Required: []string{"service", "to"},
		Validate: func(_ string, s canary.Spec) []error { return catalog.ValidateRolloutSpec(s) },
		Columns: []Column[canary.Spec]{
			{"SERVICE", func(s canary.Spec) string { return s.Service }},
			{"TO", func(s canary.Spec) string { return s.To }},
			{"STEPS", func(s canary.Spec) string { return canary.FormatSteps(s.WithDefaults().Steps) }},
			{"INTERVAL", func(s canary.Spec) string { return s.WithDefaults().Interval.String() }},
		},
	})
}
