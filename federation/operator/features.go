package operator

import (
	"github.com/federator/federator/internal/api/rolloutpb"
	"github.com/federator/federator/internal/eastwest"
	"github.com/federator/federator/internal/eastwest/lanes"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/rollout/errorfailover"
	"github.com/federator/federator/internal/rollout/rolloutrun"
)

// featureSource is a [Diagnostics] that has the replica's list of features, as [diagnose.Diagnostics] does.
type featureSource interface {
	SnapshotFeatures() []feature.Snapshot
}

// snapshotFeatures returns the state of the features for check and status.
func (s *Server) snapshotFeatures() []feature.Snapshot {
	if source, ok := s.Diagnostics.(featureSource); ok {
		return source.SnapshotFeatures()
	}
	// A server outside a replica covers the features that the released fields of Config describe.
	// New features do not belong here.
	return []feature.Snapshot{
		eastwest.NewSnapshot(s.Catalog.Conditions().Topology, s.GatewayProbe, s.PathProbe),
		lanes.NewSnapshot(s.Catalog.LaneTable()),
		errorfailover.Snapshot{},
		&rolloutrun.Snapshot{Histories: s.Catalog.Rollouts()},
	}
}

// RolloutService returns the service behind "federator rollout".
func (s *Server) RolloutService() rolloutpb.RolloutsServer {
	return &rolloutrun.Service{Runner: s.Rollouts, Catalog: s.Catalog, Meta: s.meta}
}
