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
		// scrape fetches the metrics once, with scraper as the user agent, and expects the given lines among them.
		scrape := func(scraper string, wantLines ...string) {
			t.Helper()
			request := httptest.NewRequest(http.MethodGet, "/metrics", nil)
			request.Header.Set("User-Agent", scraper)
			if strings.HasPrefix(scraper, "prometheus") {
				request.Header.Set(prometheusHeader, "10")
			}
			page := httptest.NewRecorder()
			handler.ServeHTTP(page, request)
			for _, line := range wantLines {
				if !strings.Contains(page.Body.String(), "\nfederator_"+line+"\n") {
					t.Errorf("%s: expected %s, found\n%s", scraper, line, page.Body)
				}
			}
		}

		// On its first scrape, only a Prometheus gets zeros, and only within startPeriod of the start. Later it may already
		// know the series from scrapes under another address, and a zero would look like a counter reset.
		errors.WithLabelValues("early").Add(3)
		scrape("curl", `errors_total{of="early"} 3`)
		scrape("prometheus-a", `errors_total{of="early"} 0`)
		time.Sleep(startPeriod)
		scrape("prometheus-b", `errors_total{of="early"} 3`)

		// Both scrapers are known now. Each gets a new series as zero, and its value on the next scrape.
		errors.WithLabelValues("new").Add(50)
		times.WithLabelValues("new").Observe(0.5)
		open.WithLabelValues("new").Set(7)
		for _, scraper := range []string{"prometheus-a", "prometheus-b"} {
			scrape(scraper, `errors_total{of="early"} 3`, `errors_total{of="new"} 0`, `seconds_bucket{of="new",le="1"} 0`, `open{of="new"} 7`)
			scrape(scraper, `errors_total{of="new"} 50`, `seconds_bucket{of="new",le="1"} 1`)
		}

		// A series that is deleted and returns is new again. Meanwhile, one-time visitors overflow the table of scrapers. They
		// must not evict prometheus-a, which keeps scraping.
		errors.DeleteLabelValues("new")
		for i := range 2 * maxScrapers {
			scrape(fmt.Sprint("visitor-", i))
			scrape("prometheus-a")
		}
		errors.WithLabelValues("new").Add(60)
		scrape("prometheus-a", `errors_total{of="new"} 0`)
		scrape("prometheus-a", `errors_total{of="new"} 60`)
	})
}
