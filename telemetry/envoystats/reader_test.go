package envoystats_test

import (
	"encoding/json"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	metricsv1 "go.opentelemetry.io/proto/otlp/metrics/v1"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/envoystats"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate/envoy"
)

const (
	caller = "spiffe://acme.example/ns/shop/sa/frontend"
	from   = "shop/frontend in west: federated shop/web"
	inWest = "web.shop|west/west-1|TLSv1.3|HTTP/2|"
)

// newReader knows the service shop/web in the regions west and east.
func newReader(t testing.TB) (*envoystats.Reader, func()) {
	s := xdsserver.New(t)
	east := xdsserver.Set("shop/web", "east", "10.0.0.2:80")
	s.Export(xdsserver.Set("shop/web", "west", "10.0.0.1:80"), east)
	view := ir.NewView(s.Catalog, xdsserver.TrustDomain)
	view.Take(catalog.Changes{All: true}, time.Now())
	return envoystats.NewReader(view, nil), func() {
		s.Withdraw(east)
		view.Take(catalog.Changes{All: true}, time.Now())
	}
}

func requests(fields string, n uint64) *metricsv1.Metric {
	return xdsserver.Histogram(ir.SignalsPrefix(ir.AnsweredRequests)+fields, []float64{1000, 1100}, []uint64{0, n, 0})
}

func read(r *envoystats.Reader, now time.Time, metrics ...*metricsv1.Metric) signals.Report {
	encoded, _ := proto.Marshal(xdsserver.Metrics(metrics...))
	report, _ := r.Read(encoded, caller, "west", now)
	return report
}

func describe(report signals.Report) string {
	var sums xdsserver.Signals
	sums.Receive(report)
	return strings.Join(sums.Lines("shop/web"), "\n")
}

func TestEachOutcomeHasOneClass(t *testing.T) {
	r, _ := newReader(t)
	for outcome, want := range map[string]string{
		"1||UC":                             ": 2xx=3",
		"2||-":                              ": 2xx=3",
		"2||DC":                             " [cancelled]: 2xx=3",
		"2||DI,UC":                          " [broken-response]: 2xx=3 errors=3",
		"2||UT":                             " [timeout]: 2xx=3 errors=3",
		"2|0|-":                             ": 2xx=3",
		"2|2|DR":                            " [cancelled]: 2xx=3",
		"2|2|-":                             " [grpc-error]: 2xx=3 grpc=3 errors=3",
		"2|2|UR":                            " [broken-response]: 2xx=3 grpc=3 errors=3",
		"2|14|UH":                           " [no-endpoint]: 2xx=3 grpc=3 errors=3",
		"2|-1|-":                            " [grpc-error]: 2xx=3 grpc=3 errors=3",
		"2|5|-":                             ": 4xx=3",
		"3||-":                              ": 3xx=3",
		"4|12|-":                            ": 4xx=3",
		"5||-":                              " [server-error]: 5xx=3 errors=3",
		"9||-":                              " [server-error]: 5xx=3 errors=3",
		"||DC":                              " [caller-left]: none=3",
		"2||,web=13.WHY.server":             " [grpc-error]: 2xx=3 grpc=3 errors=3",
		"2||,web=5.WHY.server":              ": 4xx=3",
		"4||,mark=.WHY.server":              ": 4xx=3",
		"4||,mark=denied.WHY.server":        " [denied]: 4xx=3",
		"2|8|,mark=rate-limited.WHY.server": " [rate-limited]: 4xx=3",
		"5||,mark=no-route.WHY.server":      " [server-error]: 5xx=3 errors=3",
		"5||UO.WHY.other":                   " [circuit-breaker]: 5xx=3 errors=3",
		"5||UF.WHY.denied":                  " [closed]: 5xx=3 errors=3",
		"5||RLSE.WHY.other":                 " [limiter-unavailable]: 5xx=3 errors=3",
		"4||.WHY.direct":                    " [no-route]: 4xx=3",
		"2|12|.WHY.direct":                  " [no-route]: 4xx=3",
		"4||,jwt=a,apiKeys=b.WHY.jwt":       " [edge-unauthenticated a]: 4xx=3",
		"4||,jwt=a,apiKeys=b.WHY.script":    " [edge-unauthenticated b]: 4xx=3",
		"4||,rules=c\x1b.WHY.rbac":          " [edge-denied c?]: 4xx=3",
		"4||RL,rateLimits=d.WHY.other":      " [edge-rate-limited d]: 4xx=3",
		"3||UAEX":                           " [edge-auth-denied]: 3xx=3",
		"2||UAEX":                           " [edge-auth-denied]: 2xx=3",
		"4||UAEX,externalAuth=e.WHY.edge-auth-denied": " [edge-auth-denied e]: 4xx=3",
		"2|16|UAEX.WHY.edge-auth-denied":              " [edge-auth-denied]: 4xx=3",
		"5||UAEX,externalAuth=e.WHY.other":            " [auth-unavailable e]: 5xx=3 errors=3",
		"2|14|UAEX.WHY.other":                         " [auth-unavailable]: 2xx=3 grpc=3 errors=3",
		"4||UAEX,mark=denied.WHY.edge-auth-denied":    " [auth-unavailable]: 4xx=3 errors=3",
		"4||,jwt=a.WHY.jwks-unavailable":              " [jwks-unavailable]: 4xx=3 errors=3",
	} {
		if found := describe(read(r, time.Now(), requests(inWest+outcome, 3))); found != from+" in west-1 encrypted"+want {
			t.Errorf("%s: expected %s, found %s", outcome, want, found)
		}
	}
}

func TestASilentConnectionFailsOnlyIfTheServerEndedIt(t *testing.T) {
	r, _ := newReader(t)
	const failed = from + " in west-1 plaintext [closed]: connections=%d failures=%[1]d"
	const opened = from + " in west-1 plaintext: connections=%d"
	for _, c := range []struct {
		what, reason  string
		local, remote int64
		want          string
	}{
		{"the server closes all", "silent", 5, 0, fmt.Sprintf(failed, 4) + "\n" + fmt.Sprintf(opened, 1)},
		{"another message has the counter of one", "silent", 3, 0, fmt.Sprintf(failed, 4) + "\n" + fmt.Sprintf(opened, 1)},
		{"probes, and another message has the counter of one", "silent", 0, 3, fmt.Sprintf(opened, 5)},
		{"probes, and a server that closes after its answer", "silent", 1, 4, fmt.Sprintf(opened, 5)},
		{"an older bootstrap", "silent", 0, 0, fmt.Sprintf(opened, 5)},
		{"resets with an older bootstrap", "reset", 0, 0, fmt.Sprintf(failed, 4) + "\n" + fmt.Sprintf(opened, 1)},
	} {
		found := describe(read(r, time.Now(),
			xdsserver.Counter("golden.failed.of.web.shop:80|west/west-1||closed.WHY."+c.reason, 4),
			xdsserver.Counter("golden.opened.of.web.shop:80|west/west-1|", 5),
			xdsserver.Counter("cluster.web.shop_80/tcp.upstream_cx_destroy_local_with_active_rq", c.local),
			xdsserver.Counter("cluster.web.shop_80/tcp.upstream_cx_destroy_remote_with_active_rq", c.remote),
		))
		if found != c.want {
			t.Errorf("%s: expected\n%s\nfound\n%s", c.what, c.want, found)
		}
	}
}

func TestInventedAndImpossibleSeriesAreIgnored(t *testing.T) {
	r, _ := newReader(t)
	const name = "golden.answered.of." + inWest + "2||-"
	cumulative := requests(inWest+"2||-", 1)
	cumulative.GetHistogram().AggregationTemporality = metricsv1.AggregationTemporality_AGGREGATION_TEMPORALITY_CUMULATIVE
	for what, metric := range map[string]*metricsv1.Metric{
		"a service":             requests("other.shop||||5||-", 1),
		"a local service":       requests("web.shop.local||||5||-", 1),
		"an external service":   requests("external/shop/web/HTTP/80||||5||-", 1),
		"a region":              requests("web.shop|mars/west-1||HTTP/2|2||-", 1),
		"a cluster":             requests("web.shop|west/east-1||HTTP/2|2||-", 1),
		"a version":             requests("web.shop|west/west-1/shop/v2||HTTP/2|2||-", 1),
		"a version of nothing":  requests("web.shop|//shop/v2||HTTP/2|2||-", 1),
		"a further field":       requests(inWest+"2||-|x", 1),
		"too many requests":     requests(inWest+"2||-", 1<<40),
		"a sum that wraps":      xdsserver.Histogram(name, []float64{1}, []uint64{math.MaxUint64, 2}),
		"a missing count":       xdsserver.Histogram(name, []float64{1, 2}, []uint64{1, 1}),
		"descending bounds":     xdsserver.Histogram(name, []float64{2, 1}, []uint64{1, 1, 1}),
		"a bound of no number":  xdsserver.Histogram(name, []float64{math.NaN()}, []uint64{1, 1}),
		"totals":                cumulative,
		"a negative count":      xdsserver.Counter("golden.opened.of.web.shop:80||", -1),
		"a counter of requests": xdsserver.Counter(name, 1),
		"an unknown server":     xdsserver.Counter("golden.failed.of.refused/10.0.0.1:80|||plaintext", 1),
		"another kind":          xdsserver.Counter("golden.failed.of.web.shop:80|||other", 1),
		"another statistic":     xdsserver.Counter("server.uptime", 1),
	} {
		if report := read(r, time.Now(), metric); len(report.Rows) > 0 || report.Ignored != 1 {
			t.Errorf("%s: expected one ignored entry, found %+v", what, report)
		}
	}
}

func TestReadMergesTheSeriesOfEachOfManyRows(t *testing.T) {
	r, _ := newReader(t)
	const rows = 30
	var series []*metricsv1.Metric
	for i := range 2 * rows {
		series = append(series, requests(fmt.Sprint(inWest, "4||,jwt=rule", i%rows, ".WHY.jwt"), 1))
	}
	found := read(r, time.Now(), series...).Rows
	if len(found) != rows || slices.ContainsFunc(found, func(row signals.Row) bool { return row.Status4xx != 2 }) {
		t.Errorf("expected %d rows with two requests each, found %+v", rows, found)
	}
}

func TestWhatEnvoyCouldNotRecordCountsAsDropped(t *testing.T) {
	r, _ := newReader(t)
	if report := read(r, time.Now(), xdsserver.Counter("server.stats_overflow.histogram", 7)); report.Dropped != 7 || report.Ignored > 0 {
		t.Errorf("expected 7 dropped requests, found %+v", report)
	}
}

func TestADestinationIsAcceptedForAWhileAfterItsRemoval(t *testing.T) {
	r, removeEast := newReader(t)
	start, inEast := time.Now(), requests("web.shop|east/east-1||HTTP/2|2||-", 1)
	before := read(r, start, inEast)
	removeEast()
	soon, late := read(r, start.Add(2*ir.SignalsInterval), inEast), read(r, start.Add(time.Minute), inEast)
	if len(before.Rows) != 1 || len(soon.Rows) != 1 || late.Ignored != 1 {
		t.Errorf("expected a row, a row and an ignored entry, found %+v, %+v and %+v", before, soon, late)
	}
}

func TestBytesAreDividedByTheConnectionsOfTheirCluster(t *testing.T) {
	r, _ := newReader(t)
	found := describe(read(r, time.Now(),
		xdsserver.Gauge("golden.open.of.web.shop:80|west/west-1|", 1),
		xdsserver.Gauge("golden.open.of.web.shop:80|east/east-1|", 2),
		xdsserver.Gauge("golden.open.of.web.shop:80|east/east-1|TLSv1.3", 0),
		xdsserver.Counter("cluster.web.shop_80/tcp.upstream_cx_tx_bytes_total", 100),
		xdsserver.Counter("tcp.web.shop_8080.downstream_cx_tx_bytes_total", 7), // of another port
	))
	if want := from + " in east-1 plaintext: sent=67 open\n" + from + " in west-1 plaintext: sent=33 open"; found != want {
		t.Errorf("expected\n%s\nfound\n%s", want, found)
	}
}

// Every request takes the same time here, which is the worst case for a histogram.
func TestTheBucketsOfABootstrapKeepPercentilesWithinTenPercent(t *testing.T) {
	r, _ := newReader(t)
	b := &bootstrap.Config{Servers: []*pb.XDSServer{{Address: "127.0.0.1:1"}}}
	var printed struct {
		Settings []struct{ Buckets []float64 } `json:"histogram_bucket_settings"`
	}
	text, _ := json.Marshal(b.Envoy(envoy.Proxy{}, netip.AddrPort{})["stats_config"])
	if err := json.Unmarshal(text, &printed); err != nil {
		t.Fatal(err)
	}
	bounds, worst := printed.Settings[0].Buckets, 0.0
	for micros := 100.0; micros < 10e6; micros *= 1.003 {
		counts := make([]uint64, len(bounds)+1)
		bucket, _ := slices.BinarySearch(bounds, math.Floor(micros))
		counts[bucket] = 100
		latency := read(r, time.Now(), xdsserver.Histogram("golden.answered.of."+inWest+"2||-", bounds, counts)).Rows[0].Latency
		for _, q := range []float64{0.5, 0.95, 0.99} {
			worst = max(worst, math.Abs(latency.Quantile(q).Seconds()*1e6/micros-1))
		}
	}
	if t.Logf("the greatest error is %.1f %%", 100*worst); worst > 0.1 {
		t.Fail()
	}
}

func FuzzRead(f *testing.F) {
	seed, _ := proto.Marshal(xdsserver.Metrics(
		requests(inWest+"2|0|-", 5),
		requests(inWest+"4||,mark=denied,web=7.WHY.server", 5),
		xdsserver.Counter("golden.failed.of.web.shop:80|west/west-1||closed.WHY.reset", 1),
		requests("observed/web.shop||||4||-", 5),
		xdsserver.Gauge("golden.open.of.web.shop:80|west/west-1|", 1),
		xdsserver.Counter("golden.failed.of.external/shop/db/TCP/5432||", 1),
		xdsserver.Counter("cluster.web.shop_80/tcp.upstream_cx_tx_bytes_total", 100),
	))
	f.Add(seed)
	r, _ := newReader(f)
	f.Fuzz(func(t *testing.T, encoded []byte) {
		report, _ := r.Read(encoded, caller, "west", time.Now())
		expectPossibleRows(t, report, len(encoded))
	})
}

// expectPossibleRows checks the report of a message with a size.
func expectPossibleRows(t *testing.T, report signals.Report, size int) {
	for _, row := range report.Rows {
		known := row.Caller == caller && row.Service.String() == "shop/web" && row.Version == row.Service &&
			slices.Contains([]string{"/", "west/west-1", "east/east-1"}, row.Locality.Region+"/"+row.Cluster)
		known = known || row.Cause == signals.EgressDenied && row.Service.String() == "shop/"+signals.Outside
		possible := row.Errors <= row.Requests() && row.Latency.Count() <= row.Requests() && row.Failures <= row.Connections &&
			max(row.BytesSent, row.BytesReceived) <= uint64(size)<<40
		if !known || !possible {
			t.Fatalf("found the row %+v", row)
		}
	}
}

func TestTheAllocationsForASeriesDoNotGrowWithItsBuckets(t *testing.T) {
	r, _ := newReader(t)
	allocations := func(buckets int) float64 {
		bounds, counts := make([]float64, buckets), make([]uint64, buckets+1)
		for i := range bounds {
			bounds[i] = 100 * math.Pow(1.1, float64(i))
			counts[i] = 1
		}
		var series []*metricsv1.Metric
		for _, status := range []string{"2", "3", "4", "5"} {
			series = append(series, xdsserver.Histogram("golden.answered.of."+inWest+status+"||-", bounds, counts))
		}
		encoded, _ := proto.Marshal(xdsserver.Metrics(series...))
		return testing.AllocsPerRun(10, func() { _, _ = r.Read(encoded, caller, "west", time.Now()) })
	}
	if few, many := allocations(1), allocations(100); many > few+50 {
		t.Errorf("expected no allocation for each bucket, found %.0f with one bucket and %.0f with 100", few, many)
	}
}
