package readiness

import (
	"hash/maphash"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
)

// Prometheus computes increases only between samples, so it never sees what a counter had counted before its first
// sample. A series whose labels appear with the first error would hide a whole short outage. Each scraper therefore
// gets a new series as zero once, and its value from the next scrape on. Scrapers are told apart, because otherwise
// one of a pair of Prometheus servers would take the zero from the other.

const (
	maxScrapes, scrapeTimeout = 4, 10 * time.Second
	maxScrapers               = 64
	// For startPeriod after the start, an unknown Prometheus gets zeros for all series. Later it gets the real values: it may only
	// have changed its address, and would take zeros for a counter reset.
	startPeriod = 2 * time.Minute
	// prometheusHeader is sent by Prometheus and by the programs that imitate it.
	prometheusHeader = "X-Prometheus-Scrape-Timeout-Seconds"
)

// scrapes serves the metrics. It numbers the scrapes, from 1.
type scrapes struct {
	metrics prometheus.Gatherer
	started time.Time
	seed    maphash.Seed
	running chan struct{}

	mu    sync.Mutex
	count uint64 // the number of the current scrape
	// firstOf has the scrape at which each series appeared, by the hash of its name and labels.
	firstOf map[uint64]uint64
	// lastOf has the latest scrape of each scraper, by the hash of its address and user agent.
	lastOf map[uint64]uint64
}

func metricsHandler(metrics prometheus.Gatherer) http.Handler {
	s := &scrapes{
		metrics: metrics,
		started: time.Now(),
		seed:    maphash.MakeSeed(),
		running: make(chan struct{}, maxScrapes),
		lastOf:  map[uint64]uint64{},
	}
	return http.TimeoutHandler(s, scrapeTimeout, "collecting the metrics took too long\n")
}

func (s *scrapes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	select {
	case s.running <- struct{}{}:
		defer func() { <-s.running }()
	default:
		http.Error(w, "too many scrapes are running; try again later", http.StatusServiceUnavailable)
		return
	}
	gather := prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return s.gatherFor(r) })
	promhttp.HandlerFor(gather, promhttp.HandlerOpts{}).ServeHTTP(w, r)
}

// gatherFor gathers the metrics for one scraper. It holds the lock throughout, because an overtaken scrape would make the newest
// series seem to have vanished.
func (s *scrapes) gatherFor(r *http.Request) ([]*dto.MetricFamily, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	families, err := s.metrics.Gather()
	if err != nil {
		return nil, err
	}
	s.count++
	previous := s.previousScrape(r)
	firstOf := make(map[uint64]uint64, len(s.firstOf))
	for _, family := range families {
		if family.GetType() == dto.MetricType_GAUGE || !strings.HasPrefix(family.GetName(), "federator_") {
			continue
		}
		for _, m := range family.GetMetric() {
			id := s.hash(family.GetName(), m.GetLabel())
			first, known := s.firstOf[id]
			if !known {
				first = s.count
			}
			firstOf[id] = first
			if first > previous { // this scraper has not seen the series yet
				setToZero(m)
			}
		}
	}
	s.firstOf = firstOf
	return families, nil
}

// previousScrape records the current scrape, and returns the number of the same scraper's previous one.
func (s *scrapes) previousScrape(r *http.Request) uint64 {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	scraper := maphash.String(s.seed, host+" "+r.UserAgent())
	previous, known := s.lastOf[scraper]
	if !known && len(s.lastOf) >= maxScrapers { // forget the scraper that has been idle for longest
		oldest := s.count
		for _, last := range s.lastOf {
			oldest = min(oldest, last)
		}
		maps.DeleteFunc(s.lastOf, func(_, last uint64) bool { return last == oldest })
	}
	s.lastOf[scraper] = s.count
	switch {
	case known:
		return previous
	case r.Header.Get(prometheusHeader) != "" && time.Since(s.started) < startPeriod:
		return 0 // every series is new to it
	}
	return s.count // it gets the real values at once
}

func (s *scrapes) hash(name string, labels []*dto.LabelPair) uint64 {
	var h maphash.Hash
	h.SetSeed(s.seed)
	_, _ = h.WriteString(name)
	for _, l := range labels {
		_ = h.WriteByte(0)
		_, _ = h.WriteString(l.GetValue())
	}
	return h.Sum64()
}

// setToZero replaces the value, which a collector may share between scrapes.
func setToZero(m *dto.Metric) {
	switch {
	case m.Counter != nil:
		m.Counter = &dto.Counter{Value: new(0.0)}
	case m.Summary != nil:
		m.Summary = &dto.Summary{SampleCount: new(uint64(0)), SampleSum: new(0.0)}
	case m.Histogram != nil:
		empty := &dto.Histogram{SampleCount: new(uint64(0)), SampleSum: new(0.0)}
		for _, b := range m.Histogram.GetBucket() {
			empty.Bucket = append(empty.Bucket, &dto.Bucket{UpperBound: b.UpperBound, CumulativeCount: new(uint64(0))})
		}
		m.Histogram = empty
	}
}
