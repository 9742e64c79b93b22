package drill

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/connprobe"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/api/connprobepb"
	"github.com/federator/federator/internal/api/whatifpb"
)

func TestProbeAmendsVerdicts(t *testing.T) {
	paths := func(failures ...*connprobepb.Failure) []*connprobepb.Path {
		return []*connprobepb.Path{
			{Service: "shop/web", From: "west", Region: "west", InUse: true, Tried: 1},
			{Service: "shop/web", From: "west", Region: "east", Rank: 1, Tried: 1, Failures: failures},
		}
	}
	for _, c := range []struct {
		name       string
		report     *connprobepb.Report
		loss, plan string
	}{
		{"all ports answer", &connprobepb.Report{Paths: paths()}, whatif.OK, drill.PlanSafe},
		{"a sample", &connprobepb.Report{Paths: paths(), Gaps: []string{"west tried only a sample of 500 of 600 ports"}}, whatif.OK, drill.PlanSafe},
		{"a region cannot probe", &connprobepb.Report{Gaps: []string{"nothing was tried from west"}}, whatif.Unknown, drill.PlanUnknown},
		{"the standby is blocked", &connprobepb.Report{Paths: paths(&connprobepb.Failure{Reason: "timed out"})}, whatif.Broken, drill.PlanUnsafe},
	} {
		p := probe{enabled: true, found: connprobe.Findings{Report: c.report}}
		loss := &whatifpb.Loss{Region: "west", Places: []*whatifpb.Place{{Region: "west"}}, Services: 1, Verdict: whatif.OK}
		p.amendAnalysis(&whatifpb.Analysis{Losses: []*whatifpb.Loss{loss}})
		plan := &drill.Plan{Kind: catalog.DrillEvacuate, Scope: catalog.Scope{Region: "west"}, Verdict: drill.PlanSafe}
		p.amendPlan(plan)
		if loss.Verdict != c.loss || plan.Verdict != c.plan {
			t.Errorf("%s: got the verdicts %s and %s, want %s and %s", c.name, loss.Verdict, plan.Verdict, c.loss, c.plan)
		}
	}
}
