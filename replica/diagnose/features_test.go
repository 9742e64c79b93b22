package diagnose

import (
	"crypto/x509"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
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
	out, _ := v.checkAll()
	return out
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

// newFeature is a feature whose examinations name no area. One is skipped, and the one named "new" finds a problem.
type newFeature struct{}

func (newFeature) Examine(f *feature.Facts) []feature.Examination {
	return []feature.Examination{
		{Name: "unused", Skipped: true},
		{Name: "new", Problems: []feature.Problem{{Severity: feature.Info, Code: codeDNSOff, Subject: f.Region}}},
	}
}

// Check lists related examinations together, whether the replica or a feature runs them. Each string is a run of names that must
// be adjacent.
func TestExaminationOrder(t *testing.T) {
	var names []string
	for _, e := range healthyView().examine() {
		names = append(names, e.Name)
	}
	listed := strings.Join(names, "; ")
	for _, want := range []string{
		"builds and protocols; certificates; certificates of pods; key rotation; the trust list",
		"object signatures; other trust domains; sealed secrets",
		"health checks; requests and connections that clients report; panic mode",
		"permissions in the Kubernetes cluster; export rules; policies; routes, traffic policies and access policies; evacuations; drills",
		"drill gates; scheduled drills; lost and refused writes; supported limits; DNS; xDS and its clients; services that require mTLS",
	} {
		if !strings.Contains(listed, want) {
			t.Errorf("expected %q in %q", want, listed)
		}
	}
}

// A feature's examination is listed at the position of its feature.Area, or last if it names none. The setup turns on networks
// and failover on errors, whose examinations would otherwise be skipped.
func TestExaminationsOfFeaturesAreListedInTheirAreas(t *testing.T) {
	v := healthyView()
	withNetworks(func(*View, *catalog.Topology) {})(v)
	withErrorFailover(v)
	v.Features = append(v.Features, newFeature{}) // its examination "new" names no area, and reports dns-off for the region
	result := v.check()
	checked := strings.Join(result.GetChecked(), "; ") + "."
	for _, want := range []string{
		"replicas of the other regions; gateways; paths to other networks; lanes to other networks; services of other networks; clocks",
		"panic mode; failover on errors; endpoint addresses",
		"; drills; rollouts; drill gates",
		"services that require mTLS; new.",
	} {
		if !strings.Contains(checked, want) {
			t.Errorf("expected %q in %q", want, checked)
		}
	}
	wantFindings := []finding{{Severity: "info", Code: "dns-off", Subject: "us-west"}}
	if got := findingsOf(result); !slices.Equal(got, wantFindings) || result.GetProblems()[0].GetCheck() != "new" {
		t.Errorf("expected the problem of the new feature, found %v", result.GetProblems())
	}
}
