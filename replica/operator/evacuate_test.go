package operator

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/test/support/must"
)

// shop/checkout runs in two regions and its policy requires two, so an evacuation is ignored for it unless it is forced.
func TestEvacuateReportsSafetyRulesUnlessForced(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	const policy = `{"safety":{"minRegions":2,"minEndpointsPercent":40,"gates":["freeze"]}}`
	applied, err := f.applyPolicy("shop/checkout", policy)
	must.OK(f.t, err)
	if len(applied.GetWarnings()) != 2 || !strings.Contains(applied.GetWarnings()[0], "no region can be evacuated") ||
		!strings.Contains(applied.GetWarnings()[1], "gate freeze does not exist") {
		t.Errorf("expected warnings about minRegions and the missing gate, found %v", applied.GetWarnings())
	}
	got, err := f.getObject(kinds.KindResolutionPolicy, "shop/checkout")
	must.OK(f.t, err)
	if string(got.GetSpec()) != policy {
		t.Errorf("expected the policy %s, found %s", policy, got.GetSpec())
	}

	// The response names the services that ignore the evacuation, and the audit trail records whether it was forced.
	for _, force := range []bool{false, true} {
		request := wholeRegion("eu-central", time.Minute)
		request.Force = force
		e, err := f.evacuations().Start(f.localContext(), request)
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

func TestEvacuateKeepsTheReasonUnlessItGetsAnother(t *testing.T) {
	f := newFixture(t)
	f.apply(checkoutDocument)
	for _, step := range []struct{ reason, want string }{{"power work", "power work"}, {"", "power work"}, {"a fire", "a fire"}} {
		request := wholeRegion("eu-central", time.Minute)
		request.Reason = step.reason
		e, err := f.evacuations().Start(f.localContext(), request)
		must.OK(f.t, err)
		if e.GetReason() != step.want {
			t.Errorf("after the reason %q, expected %q, found %q", step.reason, step.want, e.GetReason())
		}
	}
}
