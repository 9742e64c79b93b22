package readiness

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Prometheus sees only increases between samples, so it must get a new counter or histogram as zero once. Gauges are exempt.
func TestEachScraperGetsANewSeriesAsZeroFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		errors := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "federator_errors_total"}, []string{"of"})
		times := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "federator_seconds", Buckets: []float64{1}}, []string{"of"})
		open := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "federator_open"}, []string{"of"})
		registry.MustRegister(errors, times, open)
		handler := metricsHandler(registry)
		expect := func(scraper string, lines ...string) {
			t.Helper()
			request := httptest.NewRequest(http.MethodGet, "/metrics", nil)
			request.Header.Set("User-Agent", scraper)
			if strings.HasPrefix(scraper, "prometheus") {
				request.Header.Set(prometheusHeader, "10")
			}
			page := httptest.NewRecorder()
			handler.ServeHTTP(page, request)
			for _, line := range lines {
				if !strings.Contains(page.Body.String(), "\nfederator_"+line+"\n") {
					t.Errorf("%s: expected %s, found\n%s", scraper, line, page.Body)
				}
			}
		}

		errors.WithLabelValues("early").Add(3)
		expect("curl", `errors_total{of="early"} 3`) // not a Prometheus
		expect("prometheus-a", `errors_total{of="early"} 0`)
		time.Sleep(startPeriod)
		expect("prometheus-b", `errors_total{of="early"} 3`) // after startPeriod, a new scraper may know the series already

		errors.WithLabelValues("new").Add(50)
		times.WithLabelValues("new").Observe(0.5)
		open.WithLabelValues("new").Set(7)
		for _, scraper := range []string{"prometheus-a", "prometheus-b"} {
			expect(scraper, `errors_total{of="early"} 3`, `errors_total{of="new"} 0`, `seconds_bucket{of="new",le="1"} 0`, `open{of="new"} 7`)
			expect(scraper, `errors_total{of="new"} 50`, `seconds_bucket{of="new",le="1"} 1`)
		}

		errors.DeleteLabelValues("new")
		for i := range 2 * maxScrapers { // a steady scraper is not forgotten
			expect(fmt.Sprint("visitor-", i))
			expect("prometheus-a")
		}
		errors.WithLabelValues("new").Add(60)
		expect("prometheus-a", `errors_total{of="new"} 0`)
		expect("prometheus-a", `errors_total{of="new"} 60`)
	})
}
