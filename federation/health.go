package federation

import (
	"context"

	"github.com/federator/federator/internal/feature"
)

// healthMonitor is the feature that runs the checks while somebody asks for the health.
func (r *Replica) healthMonitor() feature.Feature {
	run := func(ctx context.Context) error { return r.health.Run(ctx, r.operatorServer().Examine) }
	return feature.Feature{Run: []func(context.Context) error{run}}
}
