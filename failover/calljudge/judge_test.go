package calljudge

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

var (
	web  = Target{catalog.ServiceName{Namespace: "shop", Name: "web"}, signals.Federated}
	west = Place{"us-west", "west-1"}
	east = Place{"us-east", "east-1"}
)

func calls(caller string, at Place, n, failed uint64) Sample {
	return Sample{Target: web, Place: at, Caller: caller, Client: loadreport.Envoy, Calls: n, Failed: failed, Cause: signals.ServerError}
}

func timed(at Place, n uint64, latency time.Duration) Sample {
	s := calls("front", at, n, 0)
	s.Cause = ""
	s.Latency.Add(latency, n)
	return s
}

// allowEast allows for two round trips of 150 ms to us-east.
func allowEast(_ Target, at Place, isNew bool) time.Duration {
	if at == east && isNew {
		return 300 * time.Millisecond
	}
	return 0
}

// steps repeats the samples of one step.
func steps(n int, samples ...Sample) [][]Sample { return slices.Repeat([][]Sample{samples}, n) }

func TestJudgeFindsWorseCalls(t *testing.T) {
	healthy := []Sample{calls("front", west, 3000, 0)}
	three := []Sample{calls("front", west, 3000, 0), calls("cart", west, 3000, 0), calls("search", west, 3000, 0)}
	type outcome struct {
		// Step is the first after which there is a finding. It is -1 if only the end of the drill has one.
		Step    int
		Support Support
		Region  string
		Slow    bool
	}
	for _, c := range []struct {
		name   string
		budget catalog.CallBudget
		before []Sample
		during [][]Sample
		want   outcome
	}{
		{name: "every moved call fails", before: healthy, during: steps(9, calls("front", east, 50, 50)), want: outcome{3, OnlyCaller, "us-east", false}},
		{name: "nothing changes", before: healthy, during: steps(9, calls("front", east, 50, 0))},
		{name: "routine errors move along", before: []Sample{calls("front", west, 3000, 900)}, during: steps(9, calls("front", east, 5000, 1700))},
		{name: "a rise within the budget", before: healthy, during: steps(9, calls("front", east, 5000, 90))},
		{
			name: "a rise above a smaller budget", budget: catalog.CallBudget{MaxErrorIncreasePercent: 50}, before: healthy,
			during: steps(9, calls("front", east, 5000, 90)), want: outcome{3, OnlyCaller, "us-east", false},
		},
		{
			name: "a burst", before: healthy,
			during: slices.Concat(steps(2, calls("front", east, 50, 50)), steps(10, calls("front", east, 50, 0))),
		},
		{
			name: "a late fault is not diluted", before: healthy,
			during: slices.Concat(steps(500, calls("front", east, 50, 0)), steps(3, calls("front", east, 50, 10))),
			want:   outcome{503, OnlyCaller, "us-east", false},
		},
		{name: "a drill too short for a confirmation", before: healthy, during: steps(2, calls("front", east, 50, 50)), want: outcome{-1, OnlyCaller, "us-east", false}},
		{
			name: "the few moved calls fail", before: healthy, during: steps(9, calls("front", west, 5000, 0), calls("front", east, 20, 20)),
			want: outcome{3, OnlyCaller, "us-east", false},
		},
		{
			name: "a place that has always failed keeps its share", before: []Sample{calls("front", west, 30000, 0), calls("front", east, 120, 120)},
			during: steps(9, calls("front", west, 5000, 0), calls("front", east, 20, 20)),
		},
		{
			name: "a place that has always failed gets everything", before: []Sample{calls("front", west, 30000, 0), calls("front", east, 120, 120)},
			during: steps(9, calls("front", east, 50, 50)), want: outcome{3, OnlyCaller, "us-east", false},
		},
		{name: "calls reach no endpoint", before: healthy, during: steps(9, calls("front", Place{}, 50, 50)), want: outcome{3, OnlyCaller, "", false}},
		{
			name: "several callers fail", before: three,
			during: steps(9, calls("front", east, 50, 50), calls("cart", east, 50, 50), calls("search", east, 50, 0)),
			want:   outcome{3, Several, "us-east", false},
		},
		{
			name: "one busy caller contradicts the others", before: three,
			during: steps(9, calls("front", east, 1e6, 1e6), calls("cart", east, 50, 0), calls("search", east, 50, 0)),
			want:   outcome{3, Disputed, "us-east", false},
		},
		{
			name: "only one caller has moved", before: three,
			during: steps(9, calls("front", east, 50, 50), calls("cart", west, 50, 0), calls("search", west, 50, 0)),
			want:   outcome{3, OnlyCallerThere, "us-east", false},
		},
		{name: "a new caller has routine errors", before: healthy, during: steps(9, calls("front", east, 50, 0), calls("standby", east, 500, 150))},
		{name: "a new caller fails", during: steps(9, calls("standby", east, 50, 50)), want: outcome{3, OnlyCaller, "us-east", false}},
		{name: "distance slows calls down", before: []Sample{timed(west, 3000, 10*time.Millisecond)}, during: steps(9, timed(east, 50, 310*time.Millisecond))},
		{
			name: "the destination is slow", before: []Sample{timed(west, 3000, 10*time.Millisecond)},
			during: steps(9, timed(east, 40, 160*time.Millisecond), timed(east, 10, time.Second)), want: outcome{3, OnlyCaller, "us-east", true},
		},
		{
			name: "the own region gets slow", before: []Sample{timed(west, 3000, 10*time.Millisecond)},
			during: steps(9, timed(west, 50, 310*time.Millisecond)), want: outcome{3, OnlyCaller, "us-west", true},
		},
		{
			name: "a slowdown within a larger budget", budget: catalog.CallBudget{MaxLatencyIncreasePercent: 5000},
			before: []Sample{timed(west, 3000, 10*time.Millisecond)}, during: steps(9, timed(west, 50, 310*time.Millisecond)),
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			j := New(c.budget, c.before, allowEast)
			var got outcome
			for i, samples := range c.during {
				if j.Observe(samples); got.Step == 0 && len(j.Findings()) > 0 {
					got.Step = i + 1
				}
			}
			j.Finish()
			if findings := j.Findings(); len(findings) > 0 {
				got.Support = findings[0].Support
				got.Region = findings[0].Region
				got.Slow = findings[0].SlowAbove > 0
				if got.Step == 0 {
					got.Step = -1
				}
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("-want +got:\n%s%v", diff, j.Findings())
			}
		})
	}
}

func TestFindingNamesTheServiceThePlaceAndTheCause(t *testing.T) {
	j := New(catalog.CallBudget{}, []Sample{calls("shop/front", west, 3000, 30)}, allowEast)
	for _, samples := range steps(3, calls("shop/front", east, 50, 50)) {
		j.Observe(samples)
	}
	const want = "100 % of 50 calls from shop/front to shop/web failed in us-east, cluster east-1 (1 % before the drill): " +
		"the server answered with a 5xx status"
	if got := fmt.Sprint(j.Findings()); got != "["+want+"]" {
		t.Errorf("expected %q, found %q", want, got)
	}
}

func TestSamplesCountEachCallOnce(t *testing.T) {
	load := func(kind loadreport.ClientKind, counts loadreport.Counts) loadreport.Row {
		return loadreport.Row{Key: loadreport.Key{Kind: kind, Service: web.Service}, Counts: counts}
	}
	golden := func(cause signals.Cause, counts signals.Counts) signals.Row {
		return signals.Row{Key: signals.Key{Kind: signals.Federated, Service: web.Service, Cause: cause}, Counts: counts}
	}
	got := Samples(
		loadreport.Rows{
			load(loadreport.Envoy, loadreport.Counts{Requests: 30, Errors: 20, Covered: 30, CoveredErrors: 20}),
			load(loadreport.Mirror, loadreport.Counts{Requests: 9, Errors: 9}),
			load(loadreport.GRPC, loadreport.Counts{Requests: 7, Errors: 2}),
		},
		[]signals.Row{
			golden("", signals.Counts{Status2xx: 10}),
			golden(signals.Denied, signals.Counts{Status4xx: 3}),
			golden(signals.EdgeDenied, signals.Counts{Status4xx: 100}),
			golden(signals.ConnectionRefused, signals.Counts{Connections: 4, Failures: 4}),
		})
	want := []Sample{
		{Target: web, Client: loadreport.GRPC, Calls: 7, Failed: 2, Cause: signals.GRPCError},
		{Target: web, Client: loadreport.Envoy, Calls: 10},
		{Target: web, Client: loadreport.Envoy, Calls: 3, Failed: 3, Cause: signals.Denied},
		{Target: web, Client: loadreport.Envoy, Calls: 4, Failed: 4, Cause: signals.ConnectionRefused},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}
