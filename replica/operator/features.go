package operator

import (
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/failover/rollout/errorfailover"
	"github.com/federator/federator/failover/rollout/rolloutrun"
	"github.com/federator/federator/federation/ca/federatedbundles"
	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/ca/rotator"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/rolloutpb"
	"github.com/federator/federator/mesh/eastwest"
	"github.com/federator/federator/mesh/eastwest/lanes"
	"github.com/federator/federator/replica/diagnose"
	"github.com/federator/federator/replica/policycheck"
	"github.com/federator/federator/replica/xdsclients"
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
	// An importer of this package may call New without Diagnostics. This fixed list is the fallback for it; do not extend it.
	return []feature.Snapshot{
		eastwest.NewSnapshot(s.Catalog.Conditions().Topology, s.GatewayProbe, s.PathProbe),
		lanes.NewSnapshot(s.Catalog.LaneTable()),
		errorfailover.Snapshot{},
		&rolloutrun.Snapshot{Histories: s.Catalog.Rollouts()},
	}
}

// RolloutService returns the service behind "federator rollout".
func (s *Server) RolloutService() rolloutpb.RolloutsServer {
	return &rolloutrun.Service{Runner: s.Rollouts, Catalog: s.Catalog, Meta: s.Store().Meta}
}

// snapshotCertificates returns the state of the certificates of the replica and of its pods.
func (s *Server) snapshotCertificates() *issuer.Snapshot {
	out := &issuer.Snapshot{Renewal: s.Renewal(), CA: s.Rotations.Status(), InKubernetes: s.Imports != nil}
	for _, der := range s.Chain() {
		if c, err := identity.ParseCertificate(der); err == nil {
			out.Chain = append(out.Chain, c)
		}
	}
	if s.Attesting != nil {
		out.AttestSince, out.AttestError = s.Attesting()
	}
	if s.Signing != nil {
		out.PodSigningSince, out.PodSigningError = s.Signing()
	}
	return out
}

// snapshotForCheck returns the state of the features that check needs and status does not show.
func (s *Server) snapshotForCheck(v *diagnose.View) []feature.Snapshot {
	rotations := &rotator.Snapshot{CA: s.Rotations.Status(), Fault: s.Rotations.Fault()}
	if s.Provenance != nil {
		rotations.Tainted = s.Provenance.Findings()
	}
	bundles := &federatedbundles.Snapshot{}
	if s.EndpointFault != nil {
		bundles.EndpointFault = s.EndpointFault()
	}
	policies := &policycheck.Snapshot{
		Refusals:        v.Refusals,
		Policies:        s.Catalog.ClusterPolicies(),
		TrafficStatuses: s.Ingress.TrafficStatuses(s.Catalog),
		AccessStatuses:  sidecar.AccessStatuses(s.Catalog, s.Sidecars.Directory(), s.Self.Cluster, s.TrustDomain),
	}
	return []feature.Snapshot{rotations, bundles, policies, &xdsclients.ServerSnapshot{XDS: v.XDS}}
}

// snapshotOf returns the snapshot of one feature, or the zero value if the server has no such feature.
func snapshotOf[S feature.Snapshot](s *Server) (found S) {
	for _, snapshot := range s.snapshotFeatures() {
		if found, ok := snapshot.(S); ok {
			return found
		}
	}
	return found
}
