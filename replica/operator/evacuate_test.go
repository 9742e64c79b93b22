package operator

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// shop/checkout runs in two regions and its policy requires two, so an evacuation is ignored for it unless it is forced.
func TestEvacuateReportsSafetyRulesUnlessForced(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	const policy = `{"safety":{"minRegions":2,"minEndpointsPercent":40,"gates":["freeze"]}}`
	applied, err := f.server.ApplyPolicy(f.localContext(), &pb.ApplyPolicyRequest{Name: "shop/checkout", Spec: []byte(policy)})
	must.OK(f.t, err)
	if len(applied.GetWarnings()) != 2 || !strings.Contains(applied.GetWarnings()[0], "no region can be evacuated") ||
		!strings.Contains(applied.GetWarnings()[1], "gate freeze does not exist") {
		t.Errorf("expected warnings about minRegions and the missing gate, found %v", applied.GetWarnings())
	}
	got, err := f.server.GetPolicy(f.localContext(), &pb.GetPolicyRequest{Name: "shop/checkout"})
	must.OK(f.t, err)
	if string(got.GetSpec()) != policy {
		t.Errorf("expected the policy %s, found %s", policy, got.GetSpec())
	}

	// The response names the services that ignore the evacuation, and the audit trail records whether it was forced.
	for _, force := range []bool{false, true} {
		e, err := f.server.Evacuate(f.localContext(), &pb.EvacuateRequest{
			Region:   "eu-central",
			Duration: durationpb.New(time.Minute),
			Force:    force,
		})
		must.OK(f.t, err)
		want := "for 1 service(s): shop/checkout (it would leave 1 region serving, the policy asks for 2)"
		if force {
			want = ""
		}
		if e.GetIgnored() != want || e.GetForced() != force {
			t.Errorf("forced %v: expected %q, found %q, forced %v", force, want, e.GetIgnored(), e.GetForced())
		}
		audit, err := f.server.ListAudit(f.localContext(), &pb.ListAuditRequest{})
		must.OK(f.t, err)
		if last := audit.GetEntries()[0]; strings.Contains(last.GetDetail(), `"forced":true`) != force {
			t.Errorf("expected the audit trail to record forced=%v, found %v", force, last)
		}
	}
}
