package rolloutrun

import (
	"context"

	"google.golang.org/grpc"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/rolloutpb"
	"github.com/federator/federator/internal/drillrun"
	"github.com/federator/federator/internal/feature"
)

// Feature returns what a replica runs and serves for rollouts. meta names the caller of a command.
func (r *Runner) Feature(meta func(context.Context) state.Meta) feature.Feature {
	return feature.Feature{
		Lead:  r.Lead,
		Tasks: []feature.Task{{Name: "delete old rollouts", Every: drillrun.RetireEvery, Do: r.Retire}},
		Register: func(s grpc.ServiceRegistrar) {
			rolloutpb.RegisterRolloutsServer(s, &Service{Runner: r, Catalog: r.Catalog, Meta: meta})
		},
		Snapshot: func() feature.Snapshot { return &Snapshot{Histories: r.Catalog.Rollouts()} },
	}
}
