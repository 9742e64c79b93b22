package drillrun

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/telemetry/arrivals"
)

func seconds(n int) *durationpb.Duration { return durationpb.New(time.Duration(n) * time.Second) }

// machineWith returns the reports of a machine whose client calls at an interval, until a second of the drill.
func machineWith(every, until, opened int) func(int) *arrivalspb.ArrivalList {
	return func(second int) *arrivalspb.ArrivalList {
		last := min(second, until) / every * every
		c := &arrivalspb.Caller{Address: "10.3.0.100", Idle: seconds(second - last), Pause: seconds(every), ConnectionAge: seconds(second - last)}
		if opened < 0 {
			c.Open = 1
			c.ConnectionAge = seconds(second - opened)
		}
		e := &arrivalspb.Endpoint{Service: "shop/checkout", Region: "us-west", Cluster: "west-1", Id: "1", Callers: []*arrivalspb.Caller{c}}
		return &arrivalspb.ArrivalList{Endpoints: []*arrivalspb.Endpoint{e}}
	}
}

// queryWith returns the results of a query with a range, of whose 100 requests a second some stay.
func queryWith(window int, staying float64) func(int) *arrivalspb.ArrivalList {
	return func(second int) *arrivalspb.ArrivalList {
		rate := staying + (100-staying)*max(0, 1-float64(second)/float64(window))
		return &arrivalspb.ArrivalList{Loads: []*arrivalspb.Load{{Service: "shop/checkout", Region: "us-west", RequestsPerSecond: rate, Window: seconds(window)}}}
	}
}

func TestDrillPassesOnlyIfTheRealTrafficLeft(t *testing.T) {
	nothing := func(int) *arrivalspb.ArrivalList { return nil }
	for name, test := range map[string]struct {
		list    func(second int) *arrivalspb.ArrivalList
		zone    string
		reports bool
		query   bool
		form    catalog.KeptName
		verdict drill.Verdict
		why     string
	}{
		"the client follows":      {list: machineWith(1, 3, 0), verdict: drill.Passed, why: "the real traffic of shop/checkout left"},
		"it caches the address":   {list: machineWith(1, 30, 0), verdict: drill.Passed, why: "10.3.0.100 left shop/checkout in us-west only 30s after"},
		"it keeps a connection":   {list: machineWith(1, 99, -2341), verdict: drill.Failed, why: "on a connection that is 40m0s old; us-west: to move kept"},
		"it never resolves":       {list: machineWith(1, 99, 0), verdict: drill.Failed, why: "so it does not resolve the name again"},
		"it stops by chance":      {list: machineWith(1, 50, 0), verdict: drill.Failed, why: "10.3.0.100 still called"},
		"it calls rarely":         {list: machineWith(35, 99, 0), verdict: drill.Failed, why: "10.3.0.100 still called"},
		"nothing measures":        {list: nothing, verdict: drill.Unproven, why: "it did prove: no lookup failed, in 1 region; 9 calls succeeded"},
		"the query fails":         {list: nothing, query: true, verdict: drill.Unproven, why: "its load query gave no result"},
		"all clients report":      {list: nothing, reports: true, verdict: drill.Passed},
		"the load leaves":         {list: queryWith(30, 1), verdict: drill.Passed, why: "the real traffic of shop/checkout left"},
		"the load stays":          {list: queryWith(30, 20), reports: true, verdict: drill.Failed, why: "still got 20 of 100 requests a second"},
		"a tool removed the key":  {list: queryWith(30, 100), form: catalog.KeptYielded, verdict: drill.Unproven, why: "its kept name"},
		"a held name keeps calls": {list: queryWith(30, 20), form: catalog.KeptFull, verdict: drill.Failed, why: "still got 20"},
		"the range is too long":   {list: queryWith(300, 0), verdict: drill.Unproven, why: "choose a longer hold"},
		"it counts another zone":  {list: queryWith(30, 0), zone: "a", verdict: drill.Unproven, why: "no machine reports"},
		"the machine falls silent": {verdict: drill.Unproven, why: "no machine reports", list: func(second int) *arrivalspb.ArrivalList {
			if second > 20 {
				return nil
			}
			return machineWith(1, 3, 0)(second)
		}},
	} {
		endpoints := []catalog.Endpoint{{ID: "1", Zone: "a", Health: catalog.Healthy}}
		if test.zone != "" {
			endpoints = append(endpoints, catalog.Endpoint{ID: "2", Zone: "b", Health: catalog.Healthy})
		}
		set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: "west-1", Service: shop("checkout")}, Endpoints: endpoints}
		set.Properties = &catalog.Properties{KeptName: test.form}
		world := whatif.World{Services: []*catalog.Service{{Name: shop("checkout"), Backends: []catalog.Backend{{Region: "us-west", Set: set}}}}}
		world.Conditions = &catalog.Conditions{Policies: map[string]catalog.Policy{}}
		if test.query {
			world.Conditions.Policies["shop/checkout"] = catalog.Policy{Capacity: &catalog.Capacity{Load: &catalog.LoadQuery{}}}
		}
		v := standing(catalog.DrillEnded)
		v.Begun = time.Now()
		v.Outcome = catalog.OutcomeSucceeded
		v.Scope.Zone = test.zone
		v.Shape = catalog.Shape{Hold: catalog.Duration(time.Minute)}
		d := newDepartureWatch(map[catalog.ServiceName]bool{shop("checkout"): true})
		d.services[shop("checkout")].reports = test.reports
		d.follow(&v.Drill, v.Begun, time.Time{})
		for second := range 60 {
			d.note(arrivals.NewView(test.list(second)), &world, v.Scope, v.Begun.Add(time.Duration(second)*time.Second))
		}
		result := &calljudge.Result{Proof: &calljudge.Proof{Succeeded: 9}, Departure: d.result(v.Scope, workloadName, d.restored)}
		samples := catalog.DrillSamples{Region: "us-west", Start: v.Begun, Step: catalog.Duration(time.Second), Buckets: []catalog.SampleBucket{{Lookups: 1}}}
		report := drill.MakeReport(drill.Story{
			Drill: v, Samples: []catalog.DrillSamples{samples}, Calls: map[string]*calljudge.Result{"us-west": result}, Now: d.restored,
		})
		if why := strings.Join(report.Why, "; "); report.Verdict != test.verdict || !strings.Contains(why, test.why) {
			t.Errorf("%s: expected %s and %q, found %s: %s", name, test.verdict, test.why, report.Verdict, why)
		}
	}
}
