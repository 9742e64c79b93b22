package diagnose

import (
	"context"
	"crypto/x509"
	"time"

	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/failover/failback"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/failover/rollout/errorfailover"
	"github.com/federator/federator/failover/rollout/rolloutrun"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/federation/ca/federatedbundles"
	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/ca/rotator"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/eastwest"
	"github.com/federator/federator/mesh/eastwest/lanes"
	"github.com/federator/federator/replica/policycheck"
	"github.com/federator/federator/replica/xdsclients"
)

// healthyFeatures has a snapshot of every feature that has checks, in the order of a replica.
func healthyFeatures() []feature.Snapshot {
	chain := []*x509.Certificate{{}, {NotAfter: noon.Add(300 * 24 * time.Hour)}, {NotAfter: noon.Add(3000 * 24 * time.Hour)}}
	return []feature.Snapshot{
		&issuer.Snapshot{Renewal: goodRenewal(noon), Chain: chain}, &rotator.Snapshot{}, &federatedbundles.Snapshot{},
		&policycheck.Snapshot{}, &evacuation.Snapshot{}, &drillrun.Snapshot{}, &xdsclients.ServerSnapshot{}, &policycheck.Ports{},
		&eastwest.Snapshot{}, &lanes.Snapshot{}, errorfailover.Snapshot{}, whatif.Snapshot{}, &rolloutrun.Snapshot{}, &failback.Snapshot{},
		&outside.Snapshot{},
	}
}

func (v *View) certificates() *issuer.Snapshot  { return snapshotOf[*issuer.Snapshot](v) }
func (v *View) rotations() *rotator.Snapshot    { return snapshotOf[*rotator.Snapshot](v) }
func (v *View) policies() *policycheck.Snapshot { return snapshotOf[*policycheck.Snapshot](v) }
func (v *View) drills() *drillrun.Snapshot      { return snapshotOf[*drillrun.Snapshot](v) }
func (v *View) xds() *xdsclients.ServerSnapshot { return snapshotOf[*xdsclients.ServerSnapshot](v) }

func (v *View) check() *pb.CheckResponse {
	return v.Examine(context.Background(), nil).Check
}

// snapshotOf returns the snapshot of one feature, for a test case to change.
func snapshotOf[S feature.Snapshot](v *View) S {
	for _, snapshot := range v.Features {
		if s, ok := snapshot.(S); ok {
			return s
		}
	}
	panic("add the feature to healthyFeatures")
}
