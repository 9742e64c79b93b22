package diagnose

import (
	"context"

	"github.com/federator/federator/internal/signals/health"
)

// Investigate lets the features ask other replicas about the traffic that fails. They send no requests while no traffic fails.
func (v *View) Investigate(ctx context.Context) {
	for i, snapshot := range v.Features {
		if investigator, ok := snapshot.(health.Investigator); ok {
			v.Features[i] = investigator.Investigate(ctx, v.Traffic)
		}
	}
}

// FindCauses completes the result of [View.Examine]. If several services have problems, it asks all regions for their calls.
func (v *View) FindCauses(ctx context.Context, e *health.Examination, reports []Report) {
	c := health.Circumstances{Replicas: []string{v.Self.Name}, Conditions: v.Conditions, Services: v.Services}
	for _, r := range reports {
		if r.Err == nil {
			c.Replicas = append(c.Replicas, r.Replica)
		}
	}
	c.Calls = func() health.Calls {
		for _, snapshot := range v.Features {
			if source, ok := snapshot.(health.CallSource); ok {
				return source.Calls(ctx)
			}
		}
		return health.Calls{}
	}
	e.FindCauses(c)
}
