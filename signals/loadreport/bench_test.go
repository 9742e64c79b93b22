package loadreport

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

// sidecarReports returns the reports of 1,000 identities that each call ten of 200 services ten times a second.
func sidecarReports() (reports []signals.Report) {
	random := rand.New(rand.NewPCG(1, 2))
	for sidecar := range 1000 {
		report := reportOf(fmt.Sprint("sidecar-", sidecar), "west")
		for i := range 10 {
			r := answered("a", 0, 0)
			r.Service.Name = fmt.Sprint("service-", (sidecar+7*i)%200)
			r.Version, r.Status2xx = r.Service, 50
			for range r.Status2xx {
				r.Latency.Add(time.Duration(20e6*math.Exp(random.NormFloat64()/2)), 1)
			}
			report.Rows = append(report.Rows, r)
		}
		reports = append(reports, report)
	}
	return reports
}

// BenchmarkGoldenSignals measures what a store with an hour of history does in the five seconds between
// two reports of 1,000 sidecars. Its metric %core is the share of one core.
func BenchmarkGoldenSignals(b *testing.B) {
	reports := sidecarReports()
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc) / (1 << 20)
	}
	before := heap()
	x := NewService(Config{Store: NewStore(), Metrics: prometheus.NewRegistry()})
	s := x.Store
	s.epoch = s.epoch.Add(-Retention)
	now := s.second(time.Now())
	for _, report := range reports {
		_, entries := prepare(report, nil)
		for _, e := range entries {
			one, _ := s.golden.seriesOf(e.key)
			byWidth := map[second]packed{1: e.counts, 10: widened(e.counts, reports, 2), 60: widened(e.counts, reports, 12)}
			for at := second(0); at < now; at += max(5, widthAt(at, now)) {
				one.add(at, byWidth[widthAt(at, now)])
			}
		}
	}
	if s.golden.size != 10_000 || s.golden.pool.bytes > MaxGoldenBytes {
		b.Fatalf("expected 10,000 series to fit, found %d in %d bytes", s.golden.size, s.golden.pool.bytes)
	}
	b.Logf("an hour takes %d MiB of counts, and %.0f MiB of heap", s.golden.pool.bytes>>20, heap()-before)

	run := func(name string, every time.Duration, work func()) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				work()
			}
			b.ReportMetric(100*b.Elapsed().Seconds()/float64(b.N)/every.Seconds(), "%core")
		})
	}
	receive := func() {
		for _, report := range reports {
			report.Rows = slices.Clone(report.Rows)
			x.ReceiveGolden(report)
		}
	}
	run("receive", 5*time.Second, receive)
	sibling, request := NewStore(), &loadpb.ReportsRequest{}
	sibling.epoch = s.epoch
	_, request.GoldenAfter, _ = x.goldenJournal.after(nil, time.Now().Add(Retention))
	run("receive and copy", 5*time.Second, func() {
		receive()
		for more := true; more; {
			data, _ := proto.Marshal(x.unread(request))
			var response loadpb.ReportsResponse
			_ = proto.Unmarshal(data, &response)
			sibling.addGoldenBatches(response.GetGolden().GetBatches(), time.Now())
			request.GoldenAfter, more = response.GetGolden().GetCursor(), response.GetGolden().GetMore()
		}
	})
	run("summarize", goldenSummaryReuse, func() { s.summarizeGolden(allServices, SummaryWindow) })
	run("compact", sweepEvery, func() {
		s.golden.swept = 0
		s.golden.sweep(s.second(time.Now()))
	})
	run("scrape", 30*time.Second, func() { _, _ = x.Metrics.(prometheus.Gatherer).Gather() })
	run("totals", totalsReuse, func() {
		s.totals.at = time.Time{}
		s.Totals()
	})
	run("top", time.Second, func() { _, _ = x.Top(b.Context(), &loadpb.TopRequest{Limit: 50}) })
}

// widened returns the sum of as many different reports as a wider bucket holds.
func widened(counts packed, reports []signals.Report, n int) packed {
	var sum signals.Counts
	counts.addTo(&sum)
	for _, report := range reports[:n-1] {
		sum.Add(report.Rows[0].Counts)
	}
	return sum.AppendPacked(nil)
}
