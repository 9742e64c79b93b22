package loadreport

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/loadpb"
)

// network connects the exchanges of replicas named REGION-N, on the clock of a synctest bubble.
type network struct {
	t       *testing.T
	names   []string
	running sync.WaitGroup
	// complete is closed when all replicas exist, and the test has set its first faults.
	complete chan struct{}

	mu       sync.Mutex
	replicas map[string]*Service
	stops    map[string]context.CancelFunc
	faults   map[string]error
	calls    int
	// sent counts the bytes of each replica's answers. A replica in plain does not compress.
	sent  map[string]int
	plain map[string]bool
}

func inNetwork(t *testing.T, names []string, test func(*network)) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{t: t, names: names, complete: make(chan struct{}), replicas: map[string]*Service{}, stops: map[string]context.CancelFunc{}, faults: map[string]error{}}
		n.plain, n.sent = map[string]bool{}, map[string]int{}
		t.Cleanup(n.running.Wait)
		for _, name := range names {
			n.restart(name)
		}
		// The clock advances only when the test waits. A replica that asked earlier could miss a fault, and then stay idle.
		time.AfterFunc(time.Nanosecond, func() { close(n.complete) })
		test(n)
	})
}

func regionOf(name string) string { return name[:strings.Index(name, "-")] }

func (n *network) restart(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if stop := n.stops[name]; stop != nil {
		stop()
	}
	x := NewService(Config{
		Store: NewStore(), Region: regionOf(name), TrustDomain: "x", Members: members{n, name}, Metrics: prometheus.NewRegistry(),
		Dial: func(_ context.Context, r catalog.Replica) (grpc.ClientConnInterface, io.Closer, error) {
			<-n.complete
			return link{network: n, to: r.Name}, io.NopCloser(nil), nil
		},
	})
	x.Store.WantFreshSummaries(true)
	ctx, stop := context.WithCancel(n.t.Context())
	n.replicas[name], n.stops[name] = x, stop
	n.running.Go(func() { _ = x.Run(ctx) })
}

func (n *network) fail(name string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults[name] = err
}

func (n *network) expectRequests(want uint64, names ...string) {
	n.t.Helper()
	time.Sleep(retryAfter + time.Second)
	for _, name := range names {
		if found := n.replicas[name].Store.Read(Query{}).Rows.Total().Requests; found != want {
			n.t.Fatalf("%s: expected %d requests, found %d", name, want, found)
		}
	}
}

type members struct {
	*network
	self string
}

func (m members) Of(region string) (out []catalog.Replica) {
	for _, name := range m.names {
		if regionOf(name) == region {
			out = append(out, catalog.Replica{Name: name, Region: region})
		}
	}
	return out
}

func (m members) Siblings() []catalog.Replica {
	return slices.DeleteFunc(m.Of(regionOf(m.self)), func(r catalog.Replica) bool { return r.Name == m.self })
}

func (m members) Others() (regions []string) {
	for _, name := range m.names {
		if regionOf(name) != regionOf(m.self) {
			regions = append(regions, regionOf(name))
		}
	}
	return regions
}

// link calls a replica's handlers. A fault loses the response, after the replica has handled the request.
type link struct {
	grpc.ClientConnInterface
	*network
	to string
}

func (l link) Invoke(ctx context.Context, _ string, request, response any, _ ...grpc.CallOption) error {
	l.mu.Lock()
	x := l.replicas[l.to]
	l.calls++
	if r, ok := request.(*loadpb.SummaryRequest); ok && l.plain[l.to] {
		request = &loadpb.SummaryRequest{GoldenVersion: r.GoldenVersion, Window: r.GetWindow(), Service: r.GetService()}
	}
	l.mu.Unlock()
	var answer proto.Message
	if r, ok := request.(*loadpb.ReportsRequest); ok {
		answer, _ = x.Reports(ctx, r)
	} else {
		answer, _ = x.Summary(ctx, request.(*loadpb.SummaryRequest))
	}
	l.mu.Lock()
	l.sent[l.to] += proto.Size(answer)
	fault := l.faults[l.to] // not before the call, which may wait for a report until after the fault has begun
	l.mu.Unlock()
	if fault == nil {
		proto.Merge(response.(proto.Message), answer)
	}
	return fault
}

func TestEveryReplicaCountsEachRequestOfItsRegionOnce(t *testing.T) {
	west := []string{"west-0", "west-1", "west-2"}
	inNetwork(t, append(west, "east-0"), func(n *network) {
		for _, name := range west { // one client moves from replica to replica
			n.replicas[name].Receive(Rows{row("web", "a", 10, 1)}, 0)
		}
		n.expectRequests(30, west...)
		n.expectRequests(0, "east-0")

		n.fail("west-1", status.Error(codes.Unavailable, "lost"))
		n.replicas["west-1"].Receive(Rows{row("web", "a", 5, 0)}, 0)
		n.expectRequests(30, "west-0")
		if gaps := n.replicas["west-0"].Gaps(); len(gaps) != 1 || gaps[0].GetReplica() != "west-1" || gaps[0].GetReason() != "does not answer: lost" {
			t.Errorf("expected a gap for west-1, found %v", gaps)
		}
		n.fail("west-1", nil)
		n.expectRequests(35, west...)
		if n := n.replicas["west-0"].Store.Read(Last(shop, 4*time.Second)).Rows.Total().Requests; n != 0 {
			t.Errorf("expected late reports to keep their time, found %d recent requests", n)
		}

		n.restart("west-1")
		for i := range 3 * maxBatchRows { // more than one response
			n.replicas["west-1"].Receive(Rows{row(fmt.Sprint("web", i%9), fmt.Sprint("c", i), 1, 0)}, 0)
		}
		n.expectRequests(35+3*maxBatchRows, "west-0", "west-2")
	})
}

func TestTopCombinesTheOwnCallersWithTheSummariesOfOtherRegions(t *testing.T) {
	inNetwork(t, []string{"west-0", "east-0", "east-1", "lost-0"}, func(n *network) {
		n.fail("east-0", status.Error(codes.Unavailable, "down"))
		n.fail("lost-0", status.Error(codes.Unavailable, "lost"))
		timed, remote := row("web", "a", 10, 1), row("secret", "a", 40, 0)
		timed.Timed, timed.Seconds, remote.ClientRegion = 10, 5, "east"
		time.Sleep(time.Second / 2)
		for range 15 {
			n.replicas["west-0"].Receive(Rows{timed, row("batch", "a", 20, 20)}, 0)
			n.replicas["east-1"].Receive(Rows{remote}, 0)
			time.Sleep(time.Second)
		}
		top := func(r *loadpb.TopRequest) string {
			answer, err := n.replicas["west-0"].Top(t.Context(), r)
			if err != nil {
				return status.Convert(err).Message()
			}
			var rows []string
			for _, row := range answer.GetRows() {
				rows = append(rows, fmt.Sprintf("%s@%s %.0f/s %.0f%% %v", shortCaller(row.GetKey().GetCaller()), row.GetKey().GetClientRegion(), row.GetRequestsPerSecond()/10, row.GetErrorPercent(), row.GetLatencySeconds()))
			}
			return fmt.Sprint(rows, answer.GetOmitted(), len(answer.GetGaps()), answer.GetGaps()[0].GetReason())
		}
		const gap = "does not answer: lost"
		for want, r := range map[string]*loadpb.TopRequest{
			"[@east 4/s 0% 0 n/batch@west 2/s 100% 0 n/web@west 1/s 10% 0.5] 0 1" + gap: {},
			"[@east 4/s 0% 0] 2 1" + gap:         {Limit: 1},
			"[n/web@west 1/s 10% 0.5] 0 1" + gap: {Filter: &loadpb.Key{Caller: "n/web", Service: "n/*"}},
			"[@ 3/s 70% 0.5] 0 1" + gap:          {Filter: &loadpb.Key{ClientRegion: "west", Service: "n/shop"}, By: []string{"service"}},
			"[] 0 1" + gap:                       {Filter: &loadpb.Key{Service: "other/*"}},
			"window 2h0m0s: expected 2s to 1h":   {Window: durationpb.New(2 * time.Hour)},
			`cannot group by "path"`:             {By: []string{"path"}},
			`service "shop": expected NAMESPACE`: {Filter: &loadpb.Key{Service: "shop"}},
		} {
			if found := top(r); !strings.HasPrefix(found, want) {
				t.Errorf("%v: expected %s, found %s", r, want, found)
			}
		}
		if summary, _ := n.replicas["east-1"].Summary(t.Context(), nil); strings.Contains(summary.String(), "secret") {
			t.Errorf("expected a summary without callers, found %v", summary)
		}
		history, err := n.replicas["west-0"].History(t.Context(), &loadpb.HistoryRequest{Filter: &loadpb.Key{Caller: "n/batch"}})
		if points := history.GetPoints(); err != nil || len(points) != 1 || points[0].GetCounts().GetErrors() != 200 {
			t.Errorf("expected one point with 200 errors, found %v, %v", history, err)
		}
		n.fail("east-1", status.Error(codes.Unavailable, "down"))
		if time.Sleep(summaryLifetime + time.Second); len(n.replicas["west-0"].Store.Summaries()) != 0 {
			t.Error("expected the summary of an unreachable region to expire")
		}
	})
}

func TestAnIdleFederationAsksRarelyAndStillSeesTheFirstReportAtOnce(t *testing.T) {
	inNetwork(t, []string{"west-0", "west-1", "east-0"}, func(n *network) {
		for range 600 {
			if time.Sleep(time.Second); len(n.replicas["east-0"].Store.Summaries()) != 1 {
				t.Fatal("expected an idle region to have a summary")
			}
		}
		n.mu.Lock()
		if pollers := 5; n.calls > pollers*10*3 {
			t.Errorf("expected at most three calls a minute from each poller, found %d in ten minutes", n.calls)
		}
		n.mu.Unlock()
		n.replicas["west-0"].Receive(Rows{row("web", "a", 10, 1)}, 0)
		time.Sleep(time.Second)
		copied, summaries := n.replicas["west-1"].Store.Read(Query{}).Rows, n.replicas["east-0"].Store.Summaries()
		if len(copied) != 1 || len(summaries) != 1 || len(summaries[0].Rows) != 1 {
			t.Errorf("expected the report everywhere, found %v and %v", copied, summaries)
		}
	})
}

func TestRatesAreSteadyAtBothIntervalsOfReports(t *testing.T) {
	const tick = 100 * time.Millisecond
	for _, ticksPerReport := range []int{10, 25} {
		inNetwork(t, []string{"west-0", "east-0"}, func(n *network) {
			time.Sleep(330 * time.Millisecond)
			for i := range 300 {
				if i%ticksPerReport == 0 {
					n.replicas["west-0"].Receive(Rows{row("web", "a", uint64(10*ticksPerReport), 0)}, 0)
				}
				for name, x := range n.replicas {
					if top, _ := x.Top(t.Context(), &loadpb.TopRequest{}); i > 150 && math.Round(top.GetRows()[0].GetRequestsPerSecond()) != 100 {
						t.Fatalf("%s, reports every %d ticks: expected 100 requests a second, found %v", name, ticksPerReport, top)
					}
				}
				time.Sleep(tick)
			}
		})
	}
}

func TestMetricsHaveBoundedCardinalityAndLoseNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewPedanticRegistry()
		x := NewService(Config{Store: NewStore(), Metrics: registry})
		gather := func() (series int, sum float64) {
			families, err := registry.Gather()
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range families {
				for _, m := range f.GetMetric() {
					if f.GetName() == "federator_load_requests_total" {
						series, sum = series+1, sum+m.GetCounter().GetValue()
					}
				}
			}
			return series, sum
		}
		for i := range 5000 {
			x.Receive(Rows{row(fmt.Sprint("web", i/1000), fmt.Sprint("c", i), 1, 0)}, 0)
		}
		if series, sum := gather(); series != 2*maxLabelSets+1 || sum != 5000 || x.metrics.totals.perOwner[id("web0")] != maxLabelSetsPerCaller {
			t.Errorf("expected 5000 requests in %d series, found %v in %d", 2*maxLabelSets+1, sum, series)
		}
		time.Sleep(labelSetLifetime + time.Minute)
		if series, _ := gather(); series != 0 {
			t.Errorf("expected idle series to disappear, found %d", series)
		}
	})
}

func FuzzResponsesOfOtherReplicas(f *testing.F) {
	r := row("web", "a", 10, 1)
	for _, seed := range []proto.Message{
		&loadpb.ReportsResponse{Batches: []*loadpb.Batch{{Rows: []*loadpb.Row{{Key: encodeKey(r.Key), Counts: encodeCounts(r.Counts)}}}}},
		encodeSummary(&Summary{Rows: []SummaryRow{{r.Key, EqualWeight(Rows{r}, 1), 0.5}}}),
	} {
		data, _ := proto.Marshal(seed)
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s, reports, summary := NewStore(), &loadpb.ReportsResponse{}, &loadpb.SummaryResponse{}
		_, _ = proto.Unmarshal(data, reports), proto.Unmarshal(data, summary)
		s.addBatches(reports.GetBatches(), time.Now())
		for _, r := range append(s.Summarize("west").Rows, decodeSummary(summary, "east", time.Now()).Rows...) {
			if !within(r.ErrorRate, 1) || !within(r.Recent, 1) || r.Latency < 0 || r.Total.Errors > r.Total.Requests || r.Service.Validate() != nil || r.Caller != "" {
				t.Fatalf("found the impossible row %+v", r)
			}
		}
	})
}
