package envoystats_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metricsv1 "go.opentelemetry.io/proto/otlp/metrics/v1"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/envoystats"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
)

func encode(metrics ...*metricsv1.Metric) []byte {
	return must.Get(proto.Marshal(xdsserver.Metrics(metrics...)))
}

func reduce(metrics ...*metricsv1.Metric) []byte {
	return must.Get(envoystats.Reduce(encode(metrics...)))
}

// spread returns a histogram with 160 buckets, of which 30 are in use.
func spread(name string, first int) *metricsv1.Metric {
	bounds, counts := make([]float64, 160), make([]uint64, 161)
	for i := range bounds {
		bounds[i] = 100 * math.Pow(1.08, float64(i))
	}
	for i := range 30 {
		counts[first+i] = uint64(1 + 5*i)
	}
	return xdsserver.Histogram(name, bounds, counts)
}

func everyKindOfSeries() []*metricsv1.Metric {
	return []*metricsv1.Metric{
		spread("golden.answered.of."+inWest+"2||-", 0),
		spread("golden.answered.of."+inWest+"5||-", 131),
		spread("golden.other.of."+inWest+"||DC", 15), // on both sides of a caller's patience
		requests(inWest+"3||-", 0),
		requests("other.shop||||5||-", 1),
		xdsserver.Gauge("golden.open.of.web.shop:80|west/west-1|", 0),
		xdsserver.Counter("cluster.web.shop_80/tcp.upstream_cx_tx_bytes_total", 100),
		xdsserver.Counter("cluster.web.shop_80.upstream_rq_retry", 3),
		xdsserver.Counter("server.stats_overflow.histogram", 7),
	}
}

// sortedEntries returns all of a report, in an order that does not depend on that of maps.
func sortedEntries(r signals.Report) []string {
	out := []string{fmt.Sprint(r.Caller, r.ClientRegion, r.Ignored, r.Dropped, r.DroppedRoutes, r.Late)}
	for _, row := range slices.Concat(r.Rows, r.Routes) {
		out = append(out, fmt.Sprintf("%#v", row))
	}
	for _, row := range r.Saturation {
		out = append(out, fmt.Sprintf("%#v", row))
	}
	slices.Sort(out)
	return out
}

func FuzzReduceKeepsTheReport(f *testing.F) {
	f.Add(encode(everyKindOfSeries()...))
	late := unanswered(inWest + "||DC")
	point := late.GetHistogram().GetDataPoints()[0]
	point.StartTimeUnixNano, point.TimeUnixNano = 1, uint64(time.Minute)
	f.Add(encode(late))
	r, _ := newReader(f)
	f.Fuzz(func(t *testing.T, full []byte) {
		now := time.Now()
		want, wantErr := r.Read(full, caller, "west", now)
		if want.Late {
			envoystats.BlamePause(&want)
		}
		reduced, err := envoystats.Reduce(full)
		if err != wantErr {
			t.Fatalf("expected the error %v, found %v", wantErr, err)
		}
		if reduced == nil && len(want.Rows)+want.Ignored == 0 {
			return
		}
		found, err := r.ReadReduced(reduced, caller, "west", now)
		must.OK(t, err)
		if diff := cmp.Diff(sortedEntries(want), sortedEntries(found)); diff != "" {
			t.Errorf("(-full +reduced):\n%s", diff)
		}
	})
}

func TestABorrowedReaderKeepsNothingOfEarlierMessages(t *testing.T) {
	r, _ := newReader(t)
	borrowed, all := r.Borrow(), everyKindOfSeries()
	for i := range 2 * len(all) {
		message := reduce(all[i%len(all):]...)
		_, _ = borrowed.ReadReduced(message[:len(message)-1], caller, "west", time.Now()) // which is malformed
		want := must.Get(r.ReadReduced(message, caller, "west", time.Now())).Rows
		found := must.Get(borrowed.ReadReduced(message, caller, "west", time.Now())).Rows
		if !slices.EqualFunc(want, found, func(a, b signals.Row) bool { return cmp.Equal(a, b) }) {
			t.Errorf("message %d: expected %v, found %v", i, want, found)
		}
		for j := range found { // as a receiver may
			found[j] = found[0]
		}
	}
}

func FuzzReadReduced(f *testing.F) {
	f.Add(reduce(everyKindOfSeries()...))
	r, _ := newReader(f)
	f.Fuzz(func(t *testing.T, reduced []byte) {
		report, _ := r.ReadReduced(reduced, caller, "west", time.Now())
		expectPossibleRows(t, report, len(reduced))
	})
}

// The messages are written by hand, which also keeps the format of released agents from changing.
func TestReadReducedValidatesBuckets(t *testing.T) {
	r, _ := newReader(t)
	histogram := func(count uint64, buckets ...[]byte) []byte {
		start := append(protowire.AppendString([]byte{0}, "golden.answered.of."+inWest+"2||-"), 9)
		return append(protowire.AppendVarint(start, count), slices.Concat(buckets...)...)
	}
	bucket := func(index byte, middle float64, count uint64) []byte {
		return protowire.AppendVarint(protowire.AppendFixed64([]byte{index}, math.Float64bits(middle)), count)
	}
	type outcome struct {
		rows, ignored int
		malformed     bool
	}
	for what, c := range map[string]struct {
		message []byte
		want    outcome
	}{
		"valid":             {histogram(2, bucket(0, 100, 1), bucket(1, 200, 1)), outcome{rows: 1}},
		"descending":        {histogram(2, bucket(0, 200, 1), bucket(1, 100, 1)), outcome{ignored: 1}},
		"repeated":          {histogram(2, bucket(0, 100, 1), []byte{0, 1}), outcome{ignored: 1}},
		"negative":          {histogram(1, bucket(0, -1, 1)), outcome{ignored: 1}},
		"not a number":      {histogram(1, bucket(0, math.NaN(), 1)), outcome{ignored: 1}},
		"too many requests": {histogram(1, bucket(0, 100, 1<<40)), outcome{ignored: 1}},
		"an unknown index":  {histogram(1, bucket(1, 100, 1)), outcome{malformed: true}},
		"a missing bucket":  {histogram(2, bucket(0, 100, 1)), outcome{malformed: true}},
		"too many buckets":  {histogram(502, bucket(0, 100, 1), slices.Repeat([]byte{0, 1}, 501)), outcome{malformed: true}},
		"empty":             {nil, outcome{malformed: true}},
	} {
		report, err := r.ReadReduced(c.message, caller, "west", time.Now())
		if found := (outcome{len(report.Rows), report.Ignored, err != nil}); found != c.want {
			t.Errorf("%s: expected %+v, found %+v", what, c.want, found)
		}
	}
}

func TestPausesAffectALateMessageAndTheNextOne(t *testing.T) {
	var p envoystats.Pauses
	start := time.Now()
	for _, c := range []struct {
		second     time.Duration
		late, want bool
	}{{0, true, false}, {1, true, false}, {5, false, false}, {14, true, true}, {19, false, true}, {24, false, false}} {
		if found := p.Affects(c.late, start.Add(c.second*time.Second)); found != c.want {
			t.Errorf("at second %d: expected %v", c.second, c.want)
		}
	}
}
