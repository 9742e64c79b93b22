package live

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature/hide"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/signals/health"
)

func TestServicesAreSortedByTheirTraffic(t *testing.T) {
	w := newWorld(t)
	e := &health.Examination{Traffic: map[health.Destination]health.Traffic{}}
	for name, measured := range map[string]health.Traffic{
		"busy":    {Requests: 900, Errors: 2, P50: 3 * time.Millisecond, P99: 4 * time.Millisecond},
		"failing": {Requests: 10, Errors: 1, P50: 2 * time.Millisecond, P99: 5 * time.Millisecond},
		"slow":    {Requests: 50, P50: time.Millisecond, P99: time.Second},
		"tcp":     {Connections: 20, Failures: 1},
	} {
		w.export("east", "a/"+name, up)
		e.Traffic[health.Destination{Name: catalog.ServiceName{Namespace: "a", Name: name}}] = measured
	}
	w.export("east", "a/absent", up)
	for want, request := range map[string]*livepb.ServicesRequest{
		"busy slow tcp failing absent": {Sort: "requests"},
		"failing tcp busy slow absent": {Sort: "errors"},
		"busy failing slow absent tcp": {Sort: "p50"},
		"slow failing busy absent tcp": {Sort: "p99"},
		"slow busy tcp failing absent": {Sort: "errors", Reverse: true},
	} {
		var names []string
		for _, row := range search(w.snapshot(), w.evaluate(e), request).GetServices() {
			names = append(names, strings.TrimPrefix(row.GetName(), "a/"))
			if (row.GetTraffic() == nil) != (row.GetName() == "a/absent") {
				t.Errorf("found %v", row)
			}
		}
		if found := strings.Join(names, " "); found != want {
			t.Errorf("%v: expected %s, found %s", request, want, found)
		}
	}
}

func TestTheFlowsReachEachOfFortyRegions(t *testing.T) {
	w := newWorld(t)
	reach := map[string]catalog.Reach{}
	for i := range 38 {
		region := fmt.Sprint("r", i)
		records := []catalog.Record{{Cluster: &catalog.Cluster{Name: region + "-1"}}}
		if err := w.catalog.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()); err != nil {
			t.Fatal(err)
		}
		w.export(region, "small/"+region, up)
		reach[region] = catalog.Reachable
	}
	w.export("west", "small/west", up)
	for i := range 961 {
		w.export("east", fmt.Sprint("large/s", i), up)
	}
	w.catalog.SetReachability(catalog.Reachability{Regions: reach}, time.Now())
	var cache flowCache
	flows, sampled := cache.mean(w.snapshot(), func(catalog.ServiceName) locality.Factors { return nil })
	if len(flows) != 40*40 || sampled > minSample+40 {
		t.Errorf("expected a flow for each pair of 40 regions, found %d from %d services", len(flows), sampled)
	}
	for _, f := range flows {
		if f.GetTo() == "east" && f.GetShare() < 0.9 {
			t.Fatalf("the small regions count for too much: %v", f)
		}
	}
}

// A cluster's route or policy is stored even if it is invalid, and its status then quotes the value.
func TestTheMessagesOfValidationAreShownWithoutValues(t *testing.T) {
	const secret = "s3cret\n"
	value, regex := []traffic.ValueMatch{{Name: "key", Value: secret}}, []traffic.ValueMatch{{Name: "key", Value: "s3cret(", Regex: true}}
	changes := &traffic.HeaderChanges{Set: []traffic.Header{{Name: "key", Value: secret}}, Add: []traffic.Header{{Name: "other", Value: secret}}}
	route := traffic.Route{Rules: []traffic.RouteRule{{
		Matches: []traffic.Match{{Headers: value, Query: value}, {Headers: regex, Query: regex}},
		Action:  traffic.Action{Filters: traffic.Filters{RequestHeaders: changes, ResponseHeaders: changes}},
	}}}
	var policy traffic.Policy
	policy.RateLimits = []traffic.RateLimit{{Header: &traffic.RateLimitHeader{Name: "key", Value: secret}}}
	quoting := 0
	for _, err := range append(route.Validate(traffic.HTTPRoute), policy.Validate()...) {
		quoting += strings.Count(err.Error(), "s3cret")
		if shown := hide.InMessage(err.Error()); strings.Contains(shown, "s3cret") {
			t.Errorf("found %s", shown)
		}
	}
	if quoting < 9 {
		t.Errorf("expected 9 messages that quote the value, found %d", quoting)
	}
}
