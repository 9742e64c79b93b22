package envoystats_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metricsv1 "go.opentelemetry.io/proto/otlp/metrics/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/telemetry/envoystats"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
)

// BenchmarkReport measures the work on a report about 13 services, without gRPC. The baseline is "read".
func BenchmarkReport(b *testing.B) {
	s := xdsserver.New(b)
	var metrics []*metricsv1.Metric
	for i := range 13 {
		s.Export(xdsserver.Set(fmt.Sprint("shop/web", i), "west", "10.0.0.1:80"))
		metrics = append(metrics, spread(fmt.Sprintf("golden.answered.of.web%d.shop|west/west-1|TLSv1.3|HTTP/2|2||-,route=", i), 40+i))
	}
	view := ir.NewView(s.Catalog, xdsserver.TrustDomain)
	view.Take(catalog.Changes{All: true}, time.Now())
	r := envoystats.NewReader(view, nil).Borrow()
	exchange := loadreport.NewService(loadreport.Config{Store: loadreport.NewStore(), Metrics: prometheus.NewRegistry()})
	message := encode(metrics...)

	run := func(name string, work func(caller string)) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				work(fmt.Sprint(caller, i%200))
			}
		})
	}
	run("read", func(caller string) { must.Get(r.Read(message, caller, "west", time.Now())) })
	run("read and count", func(caller string) {
		exchange.ReceiveGolden(must.Get(r.Read(message, caller, "west", time.Now())))
	})
}
