package diagnose

import (
	"strings"
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/eastwest"
	"github.com/federator/federator/internal/eastwest/lanes"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/rollout/errorfailover"
	"github.com/federator/federator/internal/rollout/rolloutrun"
)

// healthyFeatures has a snapshot of every feature that has checks, in the order of federation/features.go.
func healthyFeatures() []feature.Snapshot {
	return []feature.Snapshot{&eastwest.Snapshot{}, &lanes.Snapshot{}, errorfailover.Snapshot{}, &rolloutrun.Snapshot{}}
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

type newFeature struct{}

func (newFeature) Examine(f *feature.Facts) []feature.Examination {
	return []feature.Examination{
		{Name: "unused", Skipped: true},
		{Name: "new", Problems: []feature.Problem{{Severity: feature.Info, Code: "new", Subject: f.Region}}},
	}
}

func TestTheExaminationsOfFeaturesAreListedInTheirAreas(t *testing.T) {
	v := healthyView()
	withNetworks(func(*View, *catalog.Topology) {})(v)
	withErrorFailover(v)
	v.Features = append(v.Features, newFeature{})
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
	if got := problemLines(result); got != "info new us-west" || result.GetProblems()[0].GetCheck() != "new" {
		t.Errorf("expected the problem of the new feature, found %v", result.GetProblems())
	}
}
