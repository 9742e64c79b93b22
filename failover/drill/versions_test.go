package drill

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// A route sends all traffic of checkout to another service, its version v2. The plan and the safety rules must use v2's regions:
// evacuating us-west leaves only eu-central, which satisfies a minimum of one region but not of two.
func TestPlanIncludesTheVersionsOfAService(t *testing.T) {
	// The parent is only in asia-east. All of its traffic goes to a version with another port.
	parent, version := serviceIn("checkout", "asia-east"), serviceIn("v2", "eu-central", "us-west")
	for number, s := range map[uint16]*catalog.Service{80: parent, 81: version} {
		s.Ports = []catalog.Port{{Protocol: catalog.TCP, Number: number}}
		for _, b := range s.Backends {
			b.Set.Ports = s.Ports
		}
	}
	backend := traffic.Backend{Service: traffic.Name(version.Name), Port: 81, Weight: 1}
	parent.Versions = map[traffic.Target]*catalog.Service{backend.Target(): version}
	parent.Traffic = &traffic.Config{Splits: []traffic.Split{{Port: 80, Backends: []traffic.Backend{backend}}}}

	plan := MakePlan(newWorld(parent).safety("shop/checkout", catalog.Safety{MinRegions: 1}), evacuation("us-west"))
	if diff := cmp.Diff([]groupSummary{movedToEurope("shop/checkout")}, summarizeGroups(plan)); diff != "" {
		t.Errorf("groups (-want +got):\n%s", diff)
	}
	if blocking := plan.Unsafe(); len(blocking) > 0 {
		t.Errorf("want no blocking finding, got %q", blocking)
	}

	plan = MakePlan(newWorld(parent).safety("shop/checkout", catalog.Safety{MinRegions: 2}), evacuation("us-west"))
	tooFewRegions := func(f Finding) bool {
		return f.Severity == Blocks && f.Code == UnderMinRegions && f.Subject == "service shop/checkout"
	}
	if !slices.ContainsFunc(plan.Findings, tooFewRegions) {
		t.Errorf("want the blocking finding %s for shop/checkout, got %v", UnderMinRegions, plan.Findings)
	}
}
