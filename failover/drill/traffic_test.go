package drill

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

func shopService(name string) catalog.ServiceName {
	return catalog.ServiceName{Namespace: "shop", Name: name}
}

func hasFinding(p Plan, code string) bool {
	return slices.ContainsFunc(p.Findings, func(f Finding) bool { return f.Code == code })
}

// Each region has two loads, before and during the drill, in parts per million of all requests. Clients use their own region, and
// those of us-west move to eu-central.
func TestPlanWeightsLoadsByMeasuredTraffic(t *testing.T) {
	everywhere := []string{"asia-east", "eu-central", "us-west"}
	w := newWorld(serviceIn("cart", everywhere...), serviceIn("checkout", everywhere...))
	w = w.policy("default", catalog.Policy{RegionOrder: []string{"eu-central"}})
	for _, tc := range []struct {
		name    string
		traffic Traffic
		want    []Load
		warns   bool
		assumes string
	}{
		{
			name: "a busy region overloads a quiet one",
			traffic: Traffic{
				shopService("cart"):     {"us-west": 300, "eu-central": 100},
				shopService("checkout"): {"us-west": 500, "asia-east": 100},
			},
			want: []Load{
				inScope("us-west", 800_000, 0),
				outOfScope("asia-east", 100_000, 100_000),
				outOfScope("eu-central", 100_000, 900_000),
			},
			warns:   true,
			assumes: "1000.0 requests per second that xDS clients report for 2 services",
		},
		{
			name:    "a service without reports counts like the average",
			traffic: Traffic{shopService("cart"): {"eu-central": 300}, shopService("unaffected"): {"us-west": 9000}},
			// checkout is assumed to get 300 requests too, 100 from each region. Of all 600, eu-central then has 400.
			want: []Load{
				inScope("us-west", 166_667, 0),
				outOfScope("asia-east", 166_667, 166_667),
				outOfScope("eu-central", 666_667, 833_333),
			},
			assumes: "each other service gets their average",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w.Traffic = tc.traffic
			p := MakePlan(w, evacuation("us-west"))
			if diff := cmp.Diff(tc.want, p.Load); diff != "" {
				t.Errorf("the load differs (-want +got):\n%s", diff)
			}
			if hasFinding(p, Loads) != tc.warns || !strings.Contains(p.Assumptions[0], tc.assumes) {
				t.Errorf("found the findings %v and the assumptions %q; want a load warning: %t, and the assumption %q",
					p.Findings, p.Assumptions, tc.warns, tc.assumes)
			}
		})
	}
}

func asFaultDrill(d *catalog.Drill) {
	d.Kind = catalog.DrillFault
	d.Objective = 0
	d.Scope.Service = shopService("checkout")
	d.Fault = &traffic.Fault{Abort: &traffic.FaultAbort{HTTPStatus: 503, Percentage: 20}}
}

// A fault drill moves no traffic, so a service in a single region can have one. The gate "shop", a lock that the service requires
// to be open for drills, still applies. It is open at first.
func TestFaultDrillNeedsOpenGatesButNoOtherRegion(t *testing.T) {
	d := evacuation("us-west")
	asFaultDrill(&d) // fails 20 % of the requests to shop/checkout with status 503
	w := newWorld(serviceIn("checkout", "eu-central")).safety("shop/checkout", catalog.Safety{MinRegions: 1, Gates: []string{"shop"}})
	if p := MakePlan(w, d); len(p.Unsafe()) > 0 || !hasFinding(p, NoXDSTraffic) || p.Fault != "status 503 for 20% of the requests" {
		t.Errorf("without traffic, expected only a warning, found %+v", p)
	}
	w.Traffic = Traffic{shopService("checkout"): {"us-west": 1}}
	if p := MakePlan(w, d); len(p.Findings) > 0 {
		t.Errorf("with traffic, expected no finding, found %v", p.Findings)
	}
	clear(w.Gates) // a missing gate counts as closed
	if p := MakePlan(w, d); !hasFinding(p, GateClosed) {
		t.Errorf("expected the closed gate to block the drill, found %v", p.Findings)
	}
	d.Scope.Service = shopService("typo")
	if p := MakePlan(w, d); !hasFinding(p, NoSuchScope) {
		t.Errorf("expected the unknown service to block the drill, found %v", p.Findings)
	}
}

// withOnlyRequests replaces the lookups of every second by 200 requests, of which some go to the scope.
func withOnlyRequests(toScope uint64) Story {
	s := passedDrill()
	for _, samples := range s.Samples {
		for i := range samples.Buckets {
			samples.Buckets[i] = catalog.SampleBucket{Requests: catalog.RequestCounts{Total: 200, Errors: 4, Scope: toScope}}
		}
	}
	return s
}

// An evacuation drill fails if more than 1 % of a region's requests still go to the drilled scope once the traffic should have
// moved.
//
// Three regions each report 200 requests a second during a drill of 50 s. The traffic should have moved after 17 s: 10 s of ramp,
// the objective of 5 s, and 2 s of grace (requestGrace). It starts to return at 40 s. Those 23 s have 4,600 requests in each region.
func TestReportJudgesXDSRequests(t *testing.T) {
	// The argument of withOnlyRequests is how many of the 200 requests go to the scope, us-west. 4 of the 200 always fail.
	// passedDrill has only DNS lookups.
	fault, unusedFault := withOnlyRequests(200), passedDrill()
	asFaultDrill(&fault.Drill.Drill)
	asFaultDrill(&unusedFault.Drill.Drill)
	for _, tc := range []struct {
		name    string
		story   Story
		verdict Verdict
		text    string
	}{
		{
			name:    "requests alone can pass a drill",
			story:   withOnlyRequests(0),
			verdict: Passed,
			text:    "30000 from xDS clients, 600 errors, 0 went to us-west", // 3 regions * 50 s * 200, and * 4
		},
		{
			name:    "a few long requests may end late",
			story:   withOnlyRequests(2),
			verdict: Passed,
			text:    "300 went to us-west, 138 of them late", // 3 regions * 50 s * 2, and 3 regions * 23 s * 2
		},
		{
			name:    "more late requests miss the objective",
			story:   withOnlyRequests(3),
			verdict: Failed,
			text:    "69 of 4600 xDS requests still went to us-west", // 23 s * 3 in one region, which is 1.5 %
		},
		{name: "a fault moves nothing", story: fault, verdict: Passed, text: "the fault was injected"},
		{
			name:    "lookups do not prove a fault",
			story:   unusedFault,
			verdict: Unproven,
			text:    "us-west: no xDS client reported a request to shop/checkout",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := MakeReport(tc.story)
			var text, page bytes.Buffer
			if err := r.Text(&text); err != nil || r.Verdict != tc.verdict || !strings.Contains(text.String(), tc.text) {
				t.Errorf("expected the verdict %s and %q, found %v:\n%s", tc.verdict, tc.text, err, &text)
			}
			if err := r.HTML(&page); err != nil || strings.Contains(page.String(), "Requests of xDS clients") != (r.Totals.Requests.Total > 0) {
				t.Errorf("expected a chart of requests exactly if there are any; the error is %v", err)
			}
		})
	}
}

// A fault drill moves no traffic, so DNS answers keep pointing to its scope. The report counts them, but not as late.
func TestFaultDrillHasNoLateAnswers(t *testing.T) {
	s := passedDrill()
	asFaultDrill(&s.Drill.Drill)
	for _, samples := range s.Samples {
		for i := range samples.Buckets {
			samples.Buckets[i].Scope = 1 // one answer in each bucket names an endpoint in the scope
		}
	}
	if totals := MakeReport(s).Totals; totals.Scope == 0 || totals.Late > 0 {
		t.Errorf("answers are meant to point to the scope of a fault, but found %+v", totals)
	}
}

// Loads are parts per million. us-west has 600 of the 800 declared requests a second.
func TestPlanWeightsLoadsByDeclaredDemand(t *testing.T) {
	capacity := &catalog.Capacity{RequestsPerEndpoint: 1000, UnreportedDemand: map[string]uint32{"us-west": 600, "eu-central": 200}}
	w := newWorld(serviceIn("cart", "asia-east", "eu-central", "us-west")).
		policy("shop/cart", catalog.Policy{RegionOrder: []string{"eu-central"}, Capacity: capacity})
	// The numbers are a region's load before and during the drill, which moves all traffic to eu-central.
	want := []Load{inScope("us-west", 750_000, 0), outOfScope("eu-central", 250_000, 1_000_000)}
	if got := MakePlan(w, evacuation("us-west")).Load; !slices.Equal(got, want) {
		t.Errorf("the loads are %v, want %v", got, want)
	}
}
