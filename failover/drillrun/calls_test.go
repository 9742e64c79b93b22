package drillrun

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/telemetry/callgraph"
)

type noTests struct{}

func (noTests) CanReach(*catalog.Service, *catalog.Conditions) bool { return false }
func (noTests) Samples(_, _ time.Time) []calljudge.Sample           { return nil }

func shop(name string) catalog.ServiceName { return catalog.ServiceName{Namespace: "shop", Name: name} }

func workload(name string) string { return "spiffe://td/ns/shop/sa/" + name }

// called is a second of calls from one workload to a service in a region.
func called(from, to, region string, errors uint64) loadreport.Row {
	return loadreport.Row{
		Key:    loadreport.Key{Caller: workload(from), Kind: loadreport.GRPC, Service: shop(to), Locality: catalog.Locality{Region: region}},
		Counts: loadreport.Counts{Requests: 10, Errors: errors},
	}
}

// shopWorld has the calls gateway -> front -> checkout -> ledger. The ledger runs only in us-west.
func shopWorld() whatif.World {
	books := &catalog.Service{Name: shop("ledger"), Backends: []catalog.Backend{{
		Region: "us-west", Set: &catalog.EndpointSet{Endpoints: []catalog.Endpoint{{Health: catalog.Healthy}}},
	}}}
	var calls []callgraph.Call
	for from, to := range map[string]string{"gateway": "front", "front": "checkout", "checkout": "ledger"} {
		calls = append(calls, callgraph.Call{Caller: workload(from), Region: "us-west", Service: shop(to), Kind: signals.Federated})
	}
	services := []*catalog.Service{books}
	return whatif.World{Services: services, Conditions: &catalog.Conditions{Region: "us-west"}, Graph: callgraph.New("td", services, calls)}
}

// watchDrill reports calm calls for a minute, and then the given ones during a drill of checkout that holds for 30 s.
func watchDrill(t *testing.T, change func(*catalog.DrillView), during ...loadreport.Row) (result drill.Evidence) {
	synctest.Test(t, func(*testing.T) {
		store := loadreport.NewStore()
		for range 60 {
			store.Add(time.Now(), called("gateway", "front", "us-west", 0), called("front", "checkout", "us-west", 0),
				called("checkout", "ledger", "us-west", 0), called("batch", "search", "us-west", 0))
			time.Sleep(time.Second)
		}
		v := standing(catalog.DrillRunning)
		v.Scope.Service = shop("checkout")
		v.Shape = catalog.Shape{Hold: catalog.Duration(30 * time.Second)}
		change(&v)
		w := newCallWatch(store, noTests{}, shopWorld(), &v, nil, time.Now())
		for range 30 {
			store.Add(time.Now(), during...)
			time.Sleep(time.Second)
			w.advance(&v, time.Time{}, time.Now())
		}
		v.State = catalog.DrillEnded
		for !w.complete {
			w.advance(&v, time.Time{}, time.Now())
			store.Add(time.Now(), called("front", "checkout", "us-west", 0))
			time.Sleep(time.Second)
		}
		result = w.result(workloadName)
	})
	return result
}

func TestCallWatchCoversTheMovedServiceAndItsNeighbours(t *testing.T) {
	asIs := func(*catalog.DrillView) {}
	wholeRegion := func(v *catalog.DrillView) { v.Scope.Service = catalog.ServiceName{} }
	fault := func(v *catalog.DrillView) { v.Kind = catalog.DrillFault }
	for _, c := range []struct {
		name    string
		change  func(*catalog.DrillView)
		failing loadreport.Row
		found   bool
	}{
		{"the moved service", asIs, called("front", "checkout", "eu-central", 10), true},
		{"its caller", asIs, called("gateway", "front", "us-west", 10), true},
		{"its dependency", asIs, called("checkout", "ledger", "us-west", 10), true},
		{"a dependency that only the standby has", asIs, called("checkout", "replica", "eu-central", 10), true},
		{"an unrelated service", asIs, called("batch", "search", "us-west", 10), false},
		{"any service in a drill of a region", wholeRegion, called("batch", "search", "eu-central", 10), true},
		{"the calls that a fault fails on purpose", fault, called("front", "checkout", "us-west", 10), false},
		{"the caller of a service with a fault", fault, called("gateway", "front", "us-west", 10), true},
	} {
		t.Run(c.name, func(t *testing.T) {
			during := []loadreport.Row{c.failing}
			if c.failing.Service != shop("checkout") {
				during = append(during, called("front", "checkout", "eu-central", 0))
			}
			worse := watchDrill(t, c.change, during...).Worse
			if found := len(worse) == 1 && worse[0].Service == c.failing.Service.String(); found != c.found {
				t.Errorf("expected a finding: %t; found %v", c.found, worse)
			}
		})
	}
}

func TestCalmPeriodsLeaveOutAnEarlierDrill(t *testing.T) {
	at := func(seconds int) time.Time { return drillNoon.Add(time.Duration(seconds) * time.Second) }
	v := standing(catalog.DrillRunning)
	earlier := standing(catalog.DrillEnded)
	earlier.ID = "earlier"
	earlier.Begun = at(-100)
	earlier.Ended = at(-67)
	want := []loadreport.Query{{Since: at(-60), Until: at(0)}, {Since: at(-340), Until: at(-100)}}
	if diff := cmp.Diff(want, calmPeriods(&v, []catalog.DrillView{earlier, v}, at(-1000), at(0))); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestAbortReason(t *testing.T) {
	lone := calljudge.Finding{Service: "shop/checkout", Caller: "shop/front", Support: calljudge.OnlyCaller}
	disputed := calljudge.Finding{Service: "shop/checkout", Caller: "shop/front", Support: calljudge.Disputed}
	several := calljudge.Finding{Service: "shop/checkout", Support: calljudge.Several}
	witnessed := &drill.Evidence{Worse: []calljudge.Finding{lone}}
	twice := []*drill.Evidence{witnessed, witnessed}
	for _, c := range []struct {
		name    string
		finding calljudge.Finding
		earlier []*drill.Evidence
		change  func(*catalog.DrillView)
		aborts  bool
	}{
		{name: "the only caller", finding: lone, aborts: true},
		{name: "a forced drill", finding: lone, change: func(v *catalog.DrillView) { v.Forced = true }, aborts: true},
		{name: "one caller against others", finding: disputed},
		{name: "the same caller for the second time", finding: lone, earlier: []*drill.Evidence{witnessed, {}}, aborts: true},
		{name: "the same caller for the third time", finding: lone, earlier: twice},
		{name: "several callers for the third time", finding: several, earlier: twice, aborts: true},
		{
			name: "the only caller of the drilled service for the third time", finding: lone, earlier: twice,
			change: func(v *catalog.DrillView) { v.Scope.Service = shop("checkout") }, aborts: true,
		},
		{name: "only recording", finding: several, change: func(v *catalog.DrillView) { v.Calls.RecordOnly = true }},
		{name: "during the return", finding: several, change: func(v *catalog.DrillView) { v.Phase = catalog.PhaseReturn }},
		{name: "a fault without a budget", finding: several, change: func(v *catalog.DrillView) { v.Kind = catalog.DrillFault }},
		{name: "a fault with a budget", finding: several, aborts: true, change: func(v *catalog.DrillView) {
			v.Kind = catalog.DrillFault
			v.Calls.MaxErrorIncreasePercent = 500
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := standing(catalog.DrillRunning)
			if c.change != nil {
				c.change(&v)
			}
			findings := []calljudge.Finding{c.finding}
			markRepeated(findings, &v, c.earlier)
			if why := abortReason(&v, &drill.Evidence{Worse: findings, Ledger: &ledger.Result{}}, c.earlier); (why != "") != c.aborts {
				t.Errorf("expected an abort: %t; found %q", c.aborts, why)
			}
		})
	}
}

func TestVanishedCallerAbortsTheDrill(t *testing.T) {
	with := func(source ledger.Source, fate ledger.Fate) *drill.Evidence {
		return &drill.Evidence{Ledger: &ledger.Result{Entries: []ledger.Entry{{Source: source, Caller: "front", Fate: fate}}}}
	}
	client := with(ledger.Client, ledger.Vanished)
	machine := with(ledger.Machine, ledger.Vanished)
	for _, c := range []struct {
		name    string
		now     *drill.Evidence
		earlier []*drill.Evidence
		aborts  bool
	}{
		{name: "a caller that stays", now: with(ledger.Machine, ledger.Stayed)},
		{name: "a client", now: client, aborts: true},
		{name: "a client for the second time", now: client, earlier: []*drill.Evidence{client, {}}, aborts: true},
		{name: "a client for the third time", now: client, earlier: []*drill.Evidence{client, client}},
		{name: "a machine's caller for the third time", now: machine, earlier: []*drill.Evidence{machine, machine}, aborts: true},
	} {
		if why := abortReason(new(standing(catalog.DrillRunning)), c.now, c.earlier); strings.Contains(why, "front") != c.aborts {
			t.Errorf("%s: expected an abort: %t; found %q", c.name, c.aborts, why)
		}
	}
}
