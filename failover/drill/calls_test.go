package drill

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/callgraph"
	"github.com/federator/federator/test/support/must"
)

// drillWithCalls is a drill whose lookups passed. us-west has the given evidence, and the other regions saw no calls.
func drillWithCalls(west Evidence) Story {
	s := passedDrill()
	west.Complete = true
	west.Baseline = seconds(300)
	if west.Ledger == nil {
		west.Ledger = &ledger.Result{}
	}
	idle := Evidence{Complete: true, Ledger: &ledger.Result{}}
	s.Evidence = map[string]*Evidence{"asia-east": new(idle), "eu-central": new(idle), "us-west": &west}
	return s
}

// failingCheckout says that all 80 calls to eu-central failed.
var failingCheckout = calljudge.Finding{
	Service: "shop/checkout", Kind: signals.Federated, Region: "eu-central", Cluster: "eu-1", Cause: signals.ServerError,
	Calls: 80, Percent: 100, PercentBefore: new(0.1), Support: calljudge.Several,
}

func callerThat(fate ledger.Fate) *ledger.Result {
	return &ledger.Result{Entries: []ledger.Entry{{Service: "shop/checkout", Source: ledger.Machine, Caller: "10.0.0.7", Fate: fate}}}
}

// A drill whose lookups passed has passed only if nothing is against it, and nothing limits its result.
func TestVerdictFollowsFromTheEvidence(t *testing.T) {
	worse := Evidence{Calls: 900, Worse: []calljudge.Finding{failingCheckout}}
	changed := func(west Evidence, change func(*Story)) Story {
		s := drillWithCalls(west)
		change(&s)
		return s
	}
	fault := func(s *Story) {
		s.Drill.Kind = catalog.DrillFault
		s.samplesOf("us-west").Buckets[0].Requests.Total = 1
	}
	withBudget := func(s *Story) {
		fault(s)
		s.Drill.Calls.MaxErrorIncreasePercent = 500
	}
	dependency := &ledger.Result{Limits: []ledger.Limit{{Code: ledger.Dependency, Names: []string{"shop/db"}}}}
	for _, c := range []struct {
		name    string
		story   Story
		verdict Verdict
		reason  string
	}{
		{"a caller that arrived", drillWithCalls(Evidence{Ledger: callerThat(ledger.Arrived)}), Passed, "shop/checkout left"},
		{"one that vanished", drillWithCalls(Evidence{Ledger: callerThat(ledger.Vanished)}), Failed, "10.0.0.7"},
		{"one that stayed", drillWithCalls(Evidence{Ledger: callerThat(ledger.Stayed)}), Failed, "10.0.0.7"},
		{"an open connection", drillWithCalls(Evidence{Ledger: callerThat(ledger.Open)}), Unproven, "10.0.0.7"},
		{"an idle caller", drillWithCalls(Evidence{Ledger: callerThat(ledger.Idle)}), Unproven, "10.0.0.7"},
		{"a fate of a later release", drillWithCalls(Evidence{Ledger: callerThat("new")}), Unproven, "10.0.0.7"},
		{"a dependency", drillWithCalls(Evidence{Ledger: dependency}), Unproven, "shop/db"},
		{"a new leader", drillWithCalls(Evidence{Partial: true}), Unproven, "leader"},
		{"worse calls", drillWithCalls(worse), Failed, "us-west: 100 % of 80 calls to shop/checkout failed in eu-central"},
		{"worse calls, and no samples yet", changed(worse, func(s *Story) { s.Samples = nil }), Failed, "shop/checkout failed"},
		{"worse calls that are only recorded", changed(worse, func(s *Story) { s.Drill.Calls.RecordOnly = true }), Unproven, "got worse"},
		{"a region without evidence", changed(Evidence{}, func(s *Story) { delete(s.Evidence, "asia-east") }), Unproven, "asia-east"},
		{"a region of 0.8", changed(Evidence{}, func(s *Story) { s.Evidence["us-west"].Ledger = nil }), Unproven, "us-west"},
		{"a fault that nothing judges", changed(Evidence{Calls: 9}, fault), Unproven, "nothing judges"},
		{"a fault with a budget, and no calls to judge", changed(Evidence{}, withBudget), Unproven, "nothing judges"},
		{"a fault with a budget", changed(Evidence{Calls: 9}, withBudget), Passed, "injected"},
		{"a stored verdict", changed(worse, func(s *Story) {
			s.Evidence[s.Drill.Region].Final = &Judgement{Unproven, []string{"as it was"}}
		}), Unproven, "as it was"},
	} {
		r := MakeReport(c.story)
		if r.Verdict != c.verdict || !strings.Contains(strings.Join(r.Why, "; "), c.reason) {
			t.Errorf("%s: expected %s and %q, found %s and %q", c.name, c.verdict, c.reason, r.Verdict, r.Why)
		}
	}
}

// The specs are as releases before 0.9 stored them, and the verdicts are the ones that 0.8.0 gave.
func TestEarlierDrillsKeepTheirVerdicts(t *testing.T) {
	const proof, idle = `"proof": {"succeeded": 9, "answered": ["shop/web"]}`, `"proof": {"succeeded": 0}, "departure": {}`
	for _, c := range []struct {
		west, others string
		verdict      Verdict
	}{
		{`"calls": 0`, `"calls": 0`, Passed},
		{`"stranded": [{"caller": "shop/web", "service": "shop/db", "calls": 3, "why": "runs only there"}]`, `"calls": 0`, Passed},
		{`"unmoved": ["a kept name"]`, `"calls": 0`, Unproven},
		{proof, `"proof": {"succeeded": 0}`, Passed},
		{proof, `"calls": 0`, Unproven},
		{proof + `, "departure": {"left": ["shop/web"], "late": ["a JVM"]}`, idle, Passed},
		{proof + `, "departure": {"stayed": ["nginx"]}`, idle, Failed},
		{proof + `, "departure": {"unknown": ["no machine"]}`, idle, Unproven},
		{proof + `, "departure": {}, "partial": true`, idle, Unproven},
		{proof, idle, Unproven},
		{idle, idle, Unproven},
		{`"proof": {"succeeded": 9, "missing": ["no test request"]}, "departure": {}`, idle, Unproven},
		{`"proof": {"succeeded": 0, "quiet": ["shop/web"]}, "departure": {}`, proof + `, "departure": {}`, Passed},
		{`"proof": {"succeeded": 0, "quiet": ["shop/db"]}, "departure": {}`, proof + `, "departure": {}`, Unproven},
	} {
		s := passedDrill()
		s.Evidence = map[string]*Evidence{}
		for region, fields := range map[string]string{"us-west": c.west, "eu-central": c.others, "asia-east": c.others} {
			s.Evidence[region] = &Evidence{}
			must.OK(t, json.Unmarshal([]byte(`{"complete": true, `+fields+`}`), s.Evidence[region]))
		}
		if r := MakeReport(s); r.Verdict != c.verdict {
			t.Errorf("with %s, and elsewhere %s: expected %s, found %s: %q", c.west, c.others, c.verdict, r.Verdict, r.Why)
		}
	}
}

func TestEvidenceKeepsTheWorstCallersWhenItIsTooLarge(t *testing.T) {
	large := callerThat(ledger.Vanished)
	large.Entries = append(large.Entries, slices.Repeat([]ledger.Entry{{Caller: strings.Repeat("x", 900), Fate: ledger.Arrived}}, 5000)...)
	spec := Evidence{Ledger: large}.Encode()
	var stored Evidence
	must.OK(t, json.Unmarshal(spec, &stored))
	if l := stored.Ledger; len(spec) > catalog.MaxSpec || !l.HasFailed() || len(l.Entries)+l.Unlisted != 5001 {
		t.Errorf("found %d bytes, with %d entries and %d unlisted ones", len(spec), len(l.Entries), l.Unlisted)
	}
}

func TestReportListsCalls(t *testing.T) {
	r := MakeReport(drillWithCalls(Evidence{Calls: 900, Worse: []calljudge.Finding{failingCheckout}, Ledger: callerThat(ledger.Arrived)}))
	var text, page bytes.Buffer
	must.OK(t, r.Text(&text))
	golden(t, "calls.txt", text.Bytes())
	if err := r.HTML(&page); err != nil || !strings.Contains(page.String(), "10.0.0.7") {
		t.Errorf("the page lacks the caller: %v", err)
	}
}

// front calls checkout, which calls ledger (only in us-west) and the external bank. A plan to evacuate us-west warns of these
// dependencies for the drilled services, but is not blocked by them.
func TestPlanFollowsTheCallGraph(t *testing.T) {
	w := newWorld(serviceIn("checkout", "us-west", "eu-central"), serviceIn("front", "us-west", "eu-central"), serviceIn("ledger", "us-west"))
	call := func(from, to string, kind signals.Kind) callgraph.Call {
		return callgraph.Call{
			Caller:  "spiffe://td/ns/shop/sa/" + from,
			Region:  "us-west",
			Service: catalog.ServiceName{Namespace: "shop", Name: to},
			Kind:    kind,
		}
	}
	w.Graph = callgraph.New("td", w.Services, []callgraph.Call{
		call("front", "checkout", signals.Federated), call("checkout", "ledger", signals.Federated), call("checkout", "bank", signals.External),
	})
	ofCheckout := []string{
		"service shop/checkout: it would move, but it calls shop/ledger, which runs only in us-west",
		"service shop/checkout: it would move, but it calls the external service shop/bank, which only us-west has called recently",
	}
	ofFront := "service shop/front: it would move, but it calls shop/checkout, which calls shop/ledger, which runs only in us-west"
	for service, want := range map[catalog.ServiceName][]string{
		{}:                 {ofCheckout[0], ofFront, ofCheckout[1]}, // a drill of all services
		w.Services[0].Name: ofCheckout,                              // a drill of checkout alone
	} {
		d := evacuation("us-west")
		d.Scope.Service = service
		plan := MakePlan(w, d)
		var got []string
		for _, f := range plan.Findings {
			if f.Code == dependency || f.Code == externalDependency {
				got = append(got, f.String())
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: -want +got:\n%s", d.Scope, diff)
		}
		if len(plan.Unsafe()) > 0 {
			t.Errorf("%s: the drill is blocked by %v, want only warnings", d.Scope, plan.Unsafe())
		}
	}
}
