package loadreport

import (
	"fmt"
	"math"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

// answered returns a row of requests to n/shop that succeeded after a time.
func answered(cluster string, requests uint64, latency time.Duration) signals.Row {
	r := signals.Row{Key: signals.Key{
		Service: shop, Version: shop, Locality: catalog.Locality{Region: "east"}, Cluster: cluster,
		Kind: signals.Federated, Protocol: signals.HTTP, Encryption: signals.Encrypted,
	}}
	r.Status2xx = requests
	r.Latency.Add(latency, requests)
	return r
}

func reportOf(account, region string, rows ...signals.Row) signals.Report {
	return signals.Report{Caller: id(account), ClientRegion: region, Rows: rows}
}

func requestsIn(u GoldenUsage, account string) (n uint64) {
	for _, r := range u.Rows {
		if account == "" || r.Caller == id(account) {
			n += r.Requests()
		}
	}
	return n
}

func near(found, want float64) bool { return math.Abs(found-want) <= 0.05*want }

// everyFiveSeconds sends reports for a period, and returns when the last ones have been copied.
func everyFiveSeconds(period time.Duration, send func()) {
	time.Sleep(time.Second / 2)
	for range period / (5 * time.Second) {
		send()
		time.Sleep(5 * time.Second)
	}
}

func (n *network) top(name string, r *loadpb.TopRequest) *loadpb.TopResponse {
	n.t.Helper()
	answer, err := n.replicas[name].Top(n.t.Context(), r)
	if err != nil {
		n.t.Fatal(err)
	}
	return answer
}

func TestEveryReplicaCountsEachGoldenSignalOfItsRegionOnce(t *testing.T) {
	west := []string{"west-0", "west-1", "west-2"}
	inNetwork(t, west, func(n *network) {
		expect := func(want uint64, names ...string) {
			t.Helper()
			time.Sleep(retryAfter + time.Second)
			for _, name := range names {
				if found := requestsIn(n.replicas[name].Store.ReadGolden(Query{}), ""); found != want {
					t.Fatalf("%s: expected %d requests, found %d", name, want, found)
				}
			}
		}
		time.Sleep(time.Minute) // the replicas now hold each other's requests
		for _, name := range slices.Repeat(west, 2) {
			n.replicas[name].ReceiveGolden(reportOf("web", "west", answered("a.b", 5, time.Second)))
		}
		expect(30, west...)
		n.fail("west-1", status.Error(codes.Unavailable, "lost"))
		n.replicas["west-1"].ReceiveGolden(reportOf("web", "west", answered("a", 5, time.Second)))
		expect(30, "west-0")
		n.fail("west-1", nil)
		expect(35, west...)
		n.restart("west-1")
		for i := range 3 * maxBatchRows { // more than one response
			n.replicas["west-1"].ReceiveGolden(reportOf(fmt.Sprint("web", i%9), "west", answered(fmt.Sprint("c", i), 1, time.Second)))
		}
		expect(35+3*maxBatchRows, "west-0", "west-2")
	})
}

func TestPercentilesOfThreeRegionsComeFromMergedHistograms(t *testing.T) {
	inNetwork(t, []string{"west-0", "west-1", "east-0", "south-0"}, func(n *network) {
		time.Sleep(time.Minute)
		everyFiveSeconds(2*time.Minute, func() {
			n.replicas["west-1"].ReceiveGolden(reportOf("web", "west", answered("a", 900, 10*time.Millisecond)))
			n.replicas["east-0"].ReceiveGolden(reportOf("secret", "east", answered("a", 80, 100*time.Millisecond)))
			n.replicas["south-0"].ReceiveGolden(reportOf("secret", "south", answered("a", 20, time.Second)))
		})
		for name, x := range n.replicas {
			// A longer window must not give the own region more weight.
			for _, window := range []time.Duration{10 * time.Second, time.Minute} {
				answer := n.top(name, &loadpb.TopRequest{Window: durationpb.New(window), Limit: 1})
				p := answer.GetTotal().GetPercentiles()
				if !near(answer.GetTotal().GetRequestsPerSecond(), 200) ||
					!near(p.GetP50Seconds(), 0.01) || !near(p.GetP95Seconds(), 0.1) || !near(p.GetP99Seconds(), 1) {
					t.Errorf("%s, %s: expected 200 requests a second at 10 ms, 100 ms and 1 s, found %v", name, window, answer)
				}
			}
			total := x.Store.Totals()[Destination{signals.Federated, shop}]
			if p99, _ := total.Quantile(0.99); !near(total.Requests, 200) || !near(p99.Seconds(), 1) {
				t.Errorf("%s: expected the same in the totals, found %v", name, total.Encode())
			}
		}
		summary, _ := n.replicas["east-0"].Summary(t.Context(), &loadpb.SummaryRequest{GoldenVersion: new(uint64(0))})
		if len(summary.GetGolden().GetRows()) != 1 || strings.Contains(summary.String(), "secret") {
			t.Errorf("expected a summary without callers, found %v", summary)
		}
		time.Sleep(time.Minute)
		if answer := n.top("west-0", &loadpb.TopRequest{}); len(answer.GetRows()) > 0 {
			t.Errorf("expected no rows after the traffic has ended, found %v", answer)
		}
		n.replicas["east-0"].ReceiveGolden(reportOf("secret", "east", answered("a", 80, time.Second)))
		time.Sleep(6 * time.Second)
		if answer := n.top("west-0", &loadpb.TopRequest{}); len(answer.GetRows()) != 1 {
			t.Errorf("expected the single report of an idle region, found %v", answer)
		}
	})
}

func TestRetriesInLoadReportsAreNotAddedToTheSignals(t *testing.T) {
	inNetwork(t, []string{"west-0", "west-1", "east-0"}, func(n *network) {
		everyFiveSeconds(70*time.Second, func() {
			// One Envoy tries each failing request six times. Another of the same identity sends no golden signals.
			failed := answered("a", 50, time.Second)
			failed.Status2xx, failed.Status5xx, failed.Errors = 0, 50, 50
			retried, old := row("web", "a", 300, 300), row("web", "a", 25, 0)
			retried.Kind, old.Kind = Envoy, Envoy
			retried.Cover()
			n.replicas["west-1"].ReceiveGolden(reportOf("web", "west", failed))
			n.replicas["west-1"].Receive(Rows{retried, old}, 0)
		})
		for name, x := range n.replicas {
			rows := n.top(name, &loadpb.TopRequest{}).GetRows()
			if len(rows) != 1 || !near(rows[0].GetRequestsPerSecond(), 15) || !near(rows[0].GetErrorsPerSecond(), 10) ||
				!near(rows[0].GetStatuses().GetHttp_5Xx(), 10) || !near(rows[0].GetStatuses().GetUnknown(), 5) ||
				rows[0].GetEncryption().GetPlaintextPercent() != 0 {
				t.Errorf("%s: expected 10 failed requests a second and 5 of an unknown status, found %v", name, rows)
			}
			if total := x.Store.Totals()[Destination{signals.Federated, shop}]; !near(total.Requests, 15) {
				t.Errorf("%s: expected a total of 15 requests a second, found %v", name, total.Requests)
			}
		}
		if byZone := n.top("east-0", &loadpb.TopRequest{By: []string{"zone"}}); !near(byZone.GetTotal().GetRequestsPerSecond(), 65) {
			t.Errorf("expected only the load reports for zones, found %v", byZone)
		}
		history, _ := n.replicas["west-0"].History(t.Context(), &loadpb.HistoryRequest{})
		if p := history.GetPoints()[3]; p.GetCounts().GetRequests() != 150 || !near(p.GetRates().GetPercentiles().GetP99Seconds(), 1) {
			t.Errorf("expected a step with 150 requests that took a second, found %v", p)
		}
		if tries := n.replicas["west-0"].Store.Read(Query{}).Rows.Total().Requests; tries != 14*325 {
			t.Errorf("expected decisions to see every try, found %d", tries)
		}
	})
}

func TestTopKeepsKindsApartAndLeavesOutWhatIsUnknown(t *testing.T) {
	inNetwork(t, []string{"west-0"}, func(n *network) {
		everyFiveSeconds(15*time.Second, func() {
			plain, local, pool := answered("a", 25, time.Second), answered("a", 50, time.Second), answered("a", 0, 0)
			plain.Encryption, local.Kind = signals.Plaintext, signals.Local
			pool.Protocol, pool.OpenSeconds = signals.TCP, 40
			n.replicas["west-0"].ReceiveGolden(reportOf("web", "west", answered("a", 75, time.Second), plain, local))
			n.replicas["west-0"].ReceiveGolden(reportOf("pool", "west", pool))
			n.replicas["west-0"].Receive(Rows{row("proxyless", "a", 5, 0)}, 0)
		})
		rows := n.top("west-0", &loadpb.TopRequest{}).GetRows()
		if len(rows) != 4 {
			t.Fatalf("expected four rows, found %v", rows)
		}
		if r := rows[0]; r.GetKey().GetDestinationKind() != "federated" || !near(r.GetEncryption().GetEncryptedPercent(), 75) {
			t.Errorf("expected the federated service with 75 %% encrypted, found %v", r)
		}
		if r := rows[1]; r.GetKey().GetDestinationKind() != "local" || !near(r.GetRequestsPerSecond(), 10) || r.GetTcp() != nil {
			t.Errorf("expected the local Service by itself, found %v", r)
		}
		if r := rows[2]; r.GetPercentiles() != nil || r.GetStatuses() != nil || r.GetEncryption() != nil {
			t.Errorf("expected no signals for a proxyless client, found %v", r)
		}
		if tcp := rows[3].GetTcp(); !near(tcp.GetOpenConnections(), 8) || tcp.GetEncryption().GetEncryptedPercent() != 100 {
			t.Errorf("expected eight idle, encrypted connections, found %v", rows[3])
		}
		edges := n.replicas["west-0"].Store.Plaintext()
		if len(edges) != 1 || edges[Edge{Destination{signals.Federated, shop}, id("web"), "west"}] == nil {
			t.Errorf("expected one plaintext edge, found %v", edges)
		}
	})
}

// names has the services n/shop and n/quiet, and the unused backend n/shop-v3.
type names struct{}

func (names) Exists(s catalog.ServiceName) bool { return s == shop || s.Name == "quiet" }
func (names) Federated() []string               { return []string{"n/shop", "n/quiet"} }
func (names) RoutedTo(s catalog.ServiceName) []catalog.ServiceName {
	return map[string][]catalog.ServiceName{"shop-v3": {shop}}[s.Name]
}

func TestAnEmptyAnswerSaysWhy(t *testing.T) {
	inNetwork(t, []string{"west-0", "east-0"}, func(n *network) {
		n.replicas["west-0"].Names = names{}
		everyFiveSeconds(15*time.Second, func() {
			canary := answered("a", 5, time.Second)
			canary.Version.Name = "shop-v2"
			n.replicas["east-0"].ReceiveGolden(reportOf("web", "east", canary))
			tried := row("mute", "a", 5, 5)
			tried.Cover()
			n.replicas["west-0"].Receive(Rows{tried}, 0)
		})
		for filter, want := range map[*loadpb.Key][2]string{
			{Caller: "n/mute"}: {"no-signals", "--by zone"},
			{Caller: "n/mute", Region: "east", ClientRegion: "east"}: {"filtered", "There is traffic, but"},
			{Service: "n/shpo"}:                   {"unknown-service", "did you mean n/shop?"},
			{Service: "n/shop-v2"}:                {"version-of-service", "federator top n/shop --by version"},
			{Service: "n/shop-v3"}:                {"version-of-service", "federator top n/shop --by version"},
			{Service: "n/shop", Caller: "n/web"}:  {"caller-not-in-region", "connect to east"},
			{Service: "n/shop", Region: "west"}:   {"filtered", "traffic to n/shop"},
			{Service: "n/quiet", Caller: "n/web"}: {"no-traffic", "n/quiet was reported in the last 10s"},
		} {
			found := n.top("west-0", &loadpb.TopRequest{Filter: filter}).GetEmpty()
			if found.GetReason() != want[0] || !strings.Contains(found.GetMessage(), want[1]) {
				t.Errorf("%v: expected %q, found %v", filter, want, found)
			}
		}
	})
}

func TestAGoldenSeriesKeepsEverySampleThroughCompaction(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := &series{pool: &pool{format: &goldenFormat{}}}
		var now second
		var want, found signals.Counts
		for range rapid.IntRange(1, 100).Draw(t, "reports") {
			now += second(rapid.IntRange(0, 35).Draw(t, "pause"))
			late := second(rapid.IntRange(0, 30).Draw(t, "late"))
			r := answered("a", rapid.Uint64Range(1, 1e5).Draw(t, "requests"), time.Duration(rapid.Int64Range(0, 1e10).Draw(t, "latency")))
			want.Add(r.Counts)
			s.add(max(0, now-late), r.AppendPacked(nil))
			if rapid.Bool().Draw(t, "compact") {
				s.compact(now)
			}
		}
		middle := second(rapid.IntRange(0, int(now)).Draw(t, "middle"))
		s.sumInto(&found, 0, middle)
		s.sumInto(&found, middle, math.MaxInt32)
		if found.Requests() != want.Requests() || !found.Latency.Equal(want.Latency) || s.pool.bytes != s.bytes() {
			t.Fatalf("expected %v in %d bytes, found %v in %d", want, s.bytes(), found, s.pool.bytes)
		}
	})
}

func TestARolloutCanReadAStepOfAnHourAgo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewStore()
		for i := range 2 * 720 {
			s.AddGolden(time.Now(), reportOf("web", "west", answered("a", 1, time.Duration(1+i/60)*time.Second)))
			time.Sleep(5 * time.Second)
		}
		u := s.ReadGolden(Query{Service: shop, Since: time.Now().Add(-Retention), Until: time.Now().Add(-55 * time.Minute)})
		if requestsIn(u, "web") != 60 || !near(u.Rows[0].Latency.Quantile(0.99).Seconds(), 13) || u.Dropped != 0 {
			t.Errorf("expected 60 requests of 13 seconds, found %+v", u)
		}
		time.Sleep(Retention + 2*time.Minute)
		s.AddGolden(time.Now(), reportOf("late", "west", answered("a", 1, 0)))
		if s.golden.size != 1 || s.golden.pool.bytes > 20 || s.golden.forgotten > 0 {
			t.Errorf("expected only the new series after the retention, found %d in %d bytes", s.golden.size, s.golden.pool.bytes)
		}
	})
}

// scrapeMetrics returns the number of lines of a replica's metrics that have all the texts, and the sum of their values.
func scrapeMetrics(t *testing.T, x *Service, texts ...string) (series int, sum float64) {
	t.Helper()
	page := httptest.NewRecorder()
	promhttp.HandlerFor(x.Metrics.(prometheus.Gatherer), promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest("GET", "/", nil))
	if page.Code != 200 {
		t.Fatal(page.Body)
	}
	for line := range strings.Lines(page.Body.String()) {
		if line[0] != '#' && !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) }) {
			value, _ := strconv.ParseFloat(strings.Fields(line)[1], 64)
			series, sum = series+1, sum+value
		}
	}
	return series, sum
}

func TestWhatExceedsTheSeriesOfAnIdentityIsSaidEverywhere(t *testing.T) {
	inNetwork(t, []string{"west-0", "east-0"}, func(n *network) {
		west := n.replicas["west-0"]
		time.Sleep(time.Minute)
		for i := range MaxSummaryRows + 1000 {
			west.ReceiveGolden(reportOf(fmt.Sprint("greedy", i/(MaxSeriesPerCaller+70)), "west", answered(fmt.Sprint("c", i), 1, time.Second)))
		}
		west.ReceiveGolden(reportOf("modest", "west", answered("a", 10, time.Second)))
		time.Sleep(6 * time.Second)
		for name, want := range map[string]float64{"west-0": 7, "east-0": 100.1} { // a summary has a limit of its own
			answer := n.top(name, &loadpb.TopRequest{})
			dropped := answer.GetDropped()
			if len(dropped) != 1 || dropped[0].GetRegion() != "west" || !near(dropped[0].GetPerSecond(), want) ||
				math.Round(10*(dropped[0].GetPerSecond()+answer.GetTotal().GetRequestsPerSecond())) != MaxSummaryRows+1010 {
				t.Errorf("%s: expected %v dropped requests a second, found %v beside %v", name, want, dropped, answer.GetTotal())
			}
		}
		if u := west.Store.ReadGolden(Query{}); requestsIn(u, "modest") != 10 || u.Dropped != 70 {
			t.Errorf("expected the modest caller's requests and 70 dropped ones, found %d and %d", requestsIn(u, "modest"), u.Dropped)
		}
		if _, sum := scrapeMetrics(t, west, "federator_traffic_dropped_total", "refused"); sum != 70 {
			t.Errorf("expected 70 refused requests in the metric, found %v", sum)
		}
	})
}

func TestWhatAnEnvoyHasDroppedIsSaidEverywhere(t *testing.T) {
	inNetwork(t, []string{"west-0", "west-1", "east-0"}, func(n *network) {
		everyFiveSeconds(30*time.Second, func() { n.replicas["west-1"].ReceiveGolden(signals.Report{Caller: id("web"), Dropped: 15}) })
		for name := range n.replicas {
			if answer := n.top(name, &loadpb.TopRequest{}); len(answer.GetDropped()) != 1 || !near(answer.GetDropped()[0].GetPerSecond(), 3) {
				t.Errorf("%s: expected 3 dropped requests a second, found %v", name, answer)
			}
		}
	})
}

func TestTheIdentityWithTheMostBytesLosesItsOldestCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewStore()
		s.golden.maxBytes = 100_000
		for range 200 {
			greedy := reportOf("greedy", "west")
			for i := range 20 {
				wide := answered(fmt.Sprint("c", i), 1, 0)
				for d := time.Microsecond; d < time.Minute; d += d / 50 { // fills every bucket
					wide.Latency.Add(d, 1000)
				}
				greedy.Rows = append(greedy.Rows, wide)
			}
			s.AddGolden(time.Now(), greedy)
			s.AddGolden(time.Now(), reportOf("modest", "west", answered("a", 1, time.Second)))
			if s.golden.pool.bytes > s.golden.maxBytes {
				t.Fatalf("found %d bytes", s.golden.pool.bytes)
			}
			time.Sleep(5 * time.Second)
		}
		all, recent := s.ReadGolden(Query{}), s.ReadGolden(Last(shop, 10*time.Second))
		if requestsIn(all, "modest") != 200 || all.Dropped == 0 || requestsIn(all, "greedy")+all.Dropped != 4000 {
			t.Errorf("expected only the greedy caller to lose, found %d and %d requests, and %d dropped",
				requestsIn(all, "modest"), requestsIn(all, "greedy"), all.Dropped)
		}
		if requestsIn(recent, "greedy") != 40 || recent.Dropped != 0 {
			t.Errorf("expected the newest counts to be complete, found %d requests and %d dropped", requestsIn(recent, "greedy"), recent.Dropped)
		}
	})
}

func TestGoldenMetricsAreBoundedAndLoseNoRequest(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	x := NewService(Config{Store: NewStore(), Metrics: registry})
	x.goldenMetrics.totals.limits = labelLimits{named: 10, namedPerOwner: 3, all: 25, allPerOwner: 12}
	for i := range 100 {
		r := answered("a", 1, time.Second)
		r.Version.Name = fmt.Sprint("v", i)
		x.ReceiveGolden(reportOf("greedy", "west", r))
	}
	impossible := answered("a", 1<<60, time.Second)
	x.ReceiveGolden(reportOf("modest", "west", answered("a", 3, 200*time.Millisecond), impossible, answered("b", 1, 201*time.Millisecond)))
	if found, sum := scrapeMetrics(t, x, "federator_traffic_requests_total", "2xx"); found != 12+1+1 || sum != 104 {
		t.Errorf("expected 104 requests in 14 series, found %v in %d", sum, found)
	}
	if _, sum := scrapeMetrics(t, x, "federator_traffic_ignored_entries_total"); sum != 1 {
		t.Errorf("expected one ignored entry, found %v", sum)
	}
	if _, sum := scrapeMetrics(t, x, "federator_traffic_request_duration_seconds_bucket", `"n/shop"`, `le="0.2"`); sum != 3 {
		t.Errorf("expected three of the modest caller's four requests within 0.2 s, found %v", sum)
	}
}

func FuzzGoldenSignalsOfOtherReplicas(f *testing.F) {
	r := answered("a", 10, time.Second)
	rows := []*loadpb.GoldenRow{encodeGoldenRow(goldenKey{r.Key}, r.AppendPacked(nil))}
	for _, seed := range []proto.Message{
		&loadpb.GoldenReports{Batches: []*loadpb.GoldenBatch{{Rows: append(rows, rows...)}}},
		&loadpb.GoldenSummary{Window: durationpb.New(SummaryWindow), Rows: rows},
	} {
		data, _ := proto.Marshal(seed)
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		synctest.Test(t, func(t *testing.T) {
			s, reports, summary := NewStore(), &loadpb.GoldenReports{}, &loadpb.GoldenSummary{}
			_, _ = proto.Unmarshal(data, reports), proto.Unmarshal(data, summary)
			time.Sleep(5 * time.Second)
			s.addGoldenBatches(reports.GetBatches(), time.Now())
			time.Sleep(2 * time.Second)
			s.golden.setSummary("east", summary)
			s.golden.setSummary("south", s.summarizeGolden(allServices, SummaryWindow))
			for d, r := range s.Totals() {
				if d.Service.Validate() != nil || !within(r.ErrorRate(), 1.001) || !within(r.FailureRate(), 1.001) || math.IsInf(r.Requests, 0) {
					t.Fatalf("found the impossible total %v for %v", r.Encode(), d)
				}
			}
			time.Sleep(2 * time.Minute)
			s.golden.sweep(s.second(time.Now()))
		})
	})
}

func TestARateIsSteadyAlthoughReportsJitter(t *testing.T) {
	s, report := &series{pool: &pool{format: &goldenFormat{}}}, signals.Counts{Status2xx: 100}
	for _, at := range []second{0, 5, 11, 16, 20, 26, 30, 35, 41, 46} {
		s.add(at, report.AppendPacked(nil))
	}
	for to := second(12); to <= 47; to++ {
		var sum signals.Counts
		s.sumInto(&sum, s.steadyStart(to-10, to), to)
		if sum.Requests() != 200 {
			t.Errorf("the ten seconds before %d have %d requests", to, sum.Requests())
		}
	}
}

// AddGolden counts golden signals that were reported at a time. It may change the report's rows.
// A replica calls [Service.ReceiveGolden], which also passes them on.
func (s *Store) AddGolden(at time.Time, report signals.Report) {
	_, entries := prepare(report, nil)
	s.admitGolden(at, entries)
}
