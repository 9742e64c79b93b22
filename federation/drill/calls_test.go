package drill

import (
	"bytes"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/callgraph"
	"github.com/federator/federator/internal/drillrun/calljudge"
	"github.com/federator/federator/internal/signals"
)

// drillWithCalls is a drill whose lookups passed. us-west has the given result, and the other regions saw no calls.
func drillWithCalls(west calljudge.Result) Story {
	s := passedDrill()
	west.Complete = true
	west.Baseline = seconds(300)
	s.Calls = map[string]*calljudge.Result{"asia-east": {Complete: true}, "eu-central": {Complete: true}, "us-west": &west}
	return s
}

var (
	failingCheckout = calljudge.Finding{
		Service: "shop/checkout", Kind: signals.Federated, Region: "eu-central", Cluster: "eu-1", Cause: signals.ServerError,
		Calls: 80, Percent: 100, PercentBefore: new(0.1), Support: calljudge.Several,
	}
	strandedLedger = calljudge.Stranded{Caller: "shop/checkout", Service: "shop/ledger", Calls: 70, Why: "has no usable endpoint outside us-west"}
)

func TestVerdictFollowsFromTheCalls(t *testing.T) {
	worse := calljudge.Result{Calls: 900, Worse: []calljudge.Finding{failingCheckout}}
	recorded := drillWithCalls(worse)
	recorded.Drill.Calls.RecordOnly = true
	withoutSamples := drillWithCalls(worse)
	withoutSamples.Samples = nil
	olderRegion := drillWithCalls(calljudge.Result{Calls: 900})
	delete(olderRegion.Calls, "asia-east")
	for _, c := range []struct {
		name    string
		story   Story
		verdict Verdict
		last    string
	}{
		{"no worse", drillWithCalls(calljudge.Result{Calls: 900}), Passed, "in 3 regions"},
		{"worse", drillWithCalls(worse), Failed, "us-west: 100 % of 80 calls to shop/checkout failed in eu-central"},
		{"worse, before the samples arrive", withoutSamples, Failed, "to shop/checkout failed"},
		{"only recorded", recorded, Passed, "calls got worse"},
		{"no calls", drillWithCalls(calljudge.Result{}), Passed, "no calls were seen"},
		{"calls into the scope", drillWithCalls(calljudge.Result{Calls: 900, Stranded: []calljudge.Stranded{strandedLedger}}), Passed, "would fail in a real loss"},
		{"a region of an earlier release", olderRegion, Passed, "the calls of asia-east were not judged"},
	} {
		r := MakeReport(c.story)
		if r.Verdict != c.verdict || !strings.Contains(r.Why[len(r.Why)-1], c.last) {
			t.Errorf("%s: expected %s and %q, found %s and %q", c.name, c.verdict, c.last, r.Verdict, r.Why)
		}
	}
}

func TestReportListsCalls(t *testing.T) {
	r := MakeReport(drillWithCalls(calljudge.Result{Calls: 900, Worse: []calljudge.Finding{failingCheckout}, Stranded: []calljudge.Stranded{strandedLedger}}))
	var text, page bytes.Buffer
	if err := r.Text(&text); err != nil {
		t.Fatal(err)
	}
	golden(t, "calls.txt", text.Bytes())
	if err := r.HTML(&page); err != nil || !strings.Contains(page.String(), strandedLedger.String()) {
		t.Errorf("the page lacks %q: %v", strandedLedger, err)
	}
}

func TestPlanFollowsTheCallGraph(t *testing.T) {
	w := newWorld(serviceIn("checkout", "us-west", "eu-central"), serviceIn("front", "us-west", "eu-central"), serviceIn("ledger", "us-west"))
	call := func(from, to string, kind signals.Kind) callgraph.Call {
		return callgraph.Call{Caller: "spiffe://td/ns/shop/sa/" + from, Region: "us-west", Service: catalog.ServiceName{Namespace: "shop", Name: to}, Kind: kind}
	}
	w.Graph = callgraph.New("td", w.Services, []callgraph.Call{
		call("front", "checkout", signals.Federated), call("checkout", "ledger", signals.Federated), call("checkout", "bank", signals.External),
	})
	ofCheckout := []string{
		"service shop/checkout: it would move, but it calls shop/ledger, which runs only in us-west",
		"service shop/checkout: it would move, but it calls the external service shop/bank, which only us-west has called recently",
	}
	ofFront := "service shop/front: it would move, but it calls shop/checkout, which calls shop/ledger, which runs only in us-west"
	for service, want := range map[catalog.ServiceName][]string{{}: {ofCheckout[0], ofFront, ofCheckout[1]}, w.Services[0].Name: ofCheckout} {
		d := evacuation("us-west")
		d.Scope.Service = service
		plan := MakePlan(w, d)
		var got []string
		for _, f := range plan.Findings {
			if f.Code == dependency || f.Code == externalDependency {
				got = append(got, f.String())
			}
		}
		if diff := cmp.Diff(want, got); diff != "" || len(plan.Unsafe()) > 0 {
			t.Errorf("%s: -want +got:\n%s%v", d.Scope, diff, plan.Unsafe())
		}
	}
}
