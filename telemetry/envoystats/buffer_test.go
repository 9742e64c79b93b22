package envoystats_test

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metricsv1 "go.opentelemetry.io/proto/otlp/metrics/v1"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/envoystats"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
)

func encode(metrics ...*metricsv1.Metric) []byte {
	return must.Get(proto.Marshal(xdsserver.Metrics(metrics...)))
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

func TestABorrowedReaderKeepsNothingOfEarlierMessages(t *testing.T) {
	r, _ := newReader(t)
	borrowed, all := r.Borrow(), everyKindOfSeries()
	for i := range 2 * len(all) {
		message := encode(all[i%len(all):]...)
		_, _ = borrowed.Read(message[:len(message)-1], caller, "west", time.Now()) // which is malformed
		want := must.Get(r.Read(message, caller, "west", time.Now())).Rows
		found := must.Get(borrowed.Read(message, caller, "west", time.Now())).Rows
		if !slices.EqualFunc(want, found, func(a, b signals.Row) bool { return cmp.Equal(a, b) }) {
			t.Errorf("message %d: expected %v, found %v", i, want, found)
		}
		for j := range found { // as a receiver may
			found[j] = found[0]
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
