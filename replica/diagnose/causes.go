package diagnose

import (
	"context"

	"github.com/federator/federator/signals/health"
)

// Investigate lets each feature ask other replicas for details of failing traffic. No request is sent while no traffic fails.
func (v *View) Investigate(ctx context.Context) {
	for i, snapshot := range v.Features {
		if investigator, ok := snapshot.(health.Investigator); ok {
			v.Features[i] = investigator.Investigate(ctx, v.Traffic)
		}
	}
}

// FindCauses finds the causes of the problems from [View.Examine]. If several services have problems, it fetches the call graph.
func (v *View) FindCauses(ctx context.Context, examination *health.Examination, reports []Report) {
	circumstances := health.Circumstances{Replicas: []string{v.Self.Name}, Conditions: v.Conditions, Services: v.Services}
	for _, r := range reports {
		if r.Err == nil {
			circumstances.Replicas = append(circumstances.Replicas, r.Replica)
		}
	}
	circumstances.Calls = func() health.Calls {
		for _, snapshot := range v.Features {
			if source, ok := snapshot.(health.CallSource); ok {
				return source.Calls(ctx)
			}
		}
		return health.Calls{}
	}
	examination.FindCauses(circumstances)
}
