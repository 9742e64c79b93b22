package lrs

import (
	"context"
	"errors"
	"io"
	"math"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/translate"
)

// reportStream delivers a list of reports, and then ends.
type reportStream struct {
	grpc.ServerStream
	ctx     context.Context
	reports []*lrsv3.LoadStatsRequest
}

func (s *reportStream) Context() context.Context            { return s.ctx }
func (s *reportStream) Send(*lrsv3.LoadStatsResponse) error { return nil }

func (s *reportStream) Recv() (next *lrsv3.LoadStatsRequest, err error) {
	if len(s.reports) == 0 {
		return nil, io.EOF
	}
	next, s.reports = s.reports[0], s.reports[1:]
	return next, nil
}

// report runs a stream of the account shop/web, and returns what the replica counts.
func (r *replica) report(node *corev3.Node, reports ...*lrsv3.LoadStatsRequest) (counted []Report) {
	r.reported = func(report Report) { counted = append(counted, report) }
	if err := r.Serve(&reportStream{ctx: r.t.Context(), reports: reports}, r.sender("web", node), &r.readers); !errors.Is(err, io.EOF) {
		r.t.Fatal(err)
	}
	return counted
}

func loadStats(cluster string, at *corev3.Locality, successes uint64, metrics ...*endpointv3.EndpointLoadMetricStats) *lrsv3.LoadStatsRequest {
	return &lrsv3.LoadStatsRequest{ClusterStats: []*endpointv3.ClusterStats{{ClusterName: cluster, UpstreamLocalityStats: []*endpointv3.UpstreamLocalityStats{
		{Locality: at, TotalSuccessfulRequests: successes, TotalErrorRequests: 2, LoadMetricStats: metrics},
	}}}}
}

var inClusterC = &corev3.Locality{Region: "r", SubZone: "c"}

func TestLoadReportsCountOnlyWhatCanBeTrue(t *testing.T) {
	name := catalog.ServiceName{Namespace: "n", Name: "s00000"}
	to := Destination{Service: name, Version: name, Locality: catalog.Locality{Region: "r"}, Cluster: "c"}
	plain := Load{Destination: to, Requests: 10, Errors: 2}
	timed := plain
	timed.Timed, timed.Seconds = 10, 5
	metric := func(name string, n uint64, sum float64) *lrsv3.LoadStatsRequest {
		return loadStats("s00000.n:80", inClusterC, 8, &endpointv3.EndpointLoadMetricStats{MetricName: name, NumRequestsFinishedWithMetric: n, TotalMetricValue: sum})
	}
	for title, c := range map[string]struct {
		report *lrsv3.LoadStatsRequest
		want   []Load
	}{
		"suffixes of names":          {loadStats("s00000.n:80/mtls-1", &corev3.Locality{Region: "r", SubZone: "c/weight-3/degraded@n/s00000"}, 8), []Load{plain}},
		"latency":                    {metric("named_metrics.latency_seconds", 10, 5), []Load{timed}},
		"latency of an older client": {metric("latency_seconds", 10, 5), []Load{timed}},
		"more times than requests":   {metric("latency_seconds", 1000, 500), []Load{timed}},
		"another metric":             {metric("cpu_utilization", 10, 5), []Load{plain}},
		"a time that is no number":   {metric("latency_seconds", 10, math.NaN()), []Load{plain}},
		"a negative time":            {metric("latency_seconds", 10, -1), []Load{plain}},
		"an unknown service":         {loadStats("other.n:80", inClusterC, 8), nil},
		"an unrelated version":       {loadStats("s00000.n:80", &corev3.Locality{Region: "r", SubZone: "c@n/s00001"}, 8), nil},
		"an unknown region":          {loadStats("s00000.n:80", &corev3.Locality{Region: "x", SubZone: "c"}, 8), nil},
		"an unknown zone":            {loadStats("s00000.n:80", &corev3.Locality{Region: "r", Zone: "x", SubZone: "c"}, 8), nil},
		"an unknown cluster":         {loadStats("s00000.n:80", &corev3.Locality{Region: "r", SubZone: "x"}, 8), nil},
		"too many requests":          {loadStats("s00000.n:80", inClusterC, math.MaxUint64), nil},
	} {
		found := newReplica(t, 2, 1).report(&corev3.Node{Id: "spiffe://other"}, c.report)
		want := []Report{{Caller: "spiffe://" + trustDomain + "/ns/shop/sa/web", ClientRegion: "r", Loads: c.want, Ignored: 1 - len(c.want)}}
		if !reflect.DeepEqual(found, want) {
			t.Errorf("%s: expected %+v, found %+v", title, want, found)
		}
	}
	if found := newReplica(t, 1, 1).report(&corev3.Node{UserAgentName: "envoy"}, loadStats("federator", nil, 8), loadStats("s00000.n:80", inClusterC, 8)); len(found) != 1 || !found[0].Envoy {
		t.Errorf("expected one report of Envoy, and none for its static cluster, found %+v", found)
	}
}

func TestTheLastRequestsToARemovedServiceStillCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, 1, 1)
		counts := func() bool {
			return len(r.report(&corev3.Node{}, loadStats("s00000.n:80", inClusterC, 8))[0].Loads) == 1
		}
		counts()
		r.shrink(0)
		if time.Sleep(2 * time.Second); !counts() {
			t.Error("expected a late report to count")
		}
		if time.Sleep(destinationGrace); counts() || len(r.destinations.found) > 0 {
			t.Errorf("expected the destination to be forgotten, found %v", r.destinations.found)
		}
	})
}

func TestAFloodOfLoadReportsWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, start := newReplica(t, 1, 1), time.Now()
		flood := make([]*lrsv3.LoadStatsRequest, reportBurst+10*reportRate)
		r.report(&corev3.Node{}, flood...)
		if took := time.Since(start).Round(time.Second); took != 10*time.Second {
			t.Errorf("expected the flood to take 10s, found %s", took)
		}
	})
}

func FuzzLoadReport(f *testing.F) {
	seed, _ := proto.Marshal(loadStats("s00000.n:80", inClusterC, 8, &endpointv3.EndpointLoadMetricStats{MetricName: translate.LatencyMetric, NumRequestsFinishedWithMetric: 1, TotalMetricValue: 1}))
	f.Add(seed)
	r := newReplica(f, 1, 1)
	f.Fuzz(func(t *testing.T, data []byte) {
		var message lrsv3.LoadStatsRequest
		var report Report
		_ = proto.Unmarshal(data, &message)
		r.readLoads(message.GetClusterStats(), &report, time.Now())
		for _, l := range report.Loads {
			if !l.exists(r.view) || max(l.Errors, l.Timed) > l.Requests || !(l.Seconds >= 0) || math.IsInf(l.Seconds, 0) {
				t.Fatalf("found the impossible load %+v", l)
			}
		}
	})
}
