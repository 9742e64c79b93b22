package imports

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
)

type writerMetrics struct {
	writes *prometheus.CounterVec
	gauges []prometheus.Collector
}

func newWriterMetrics(w *Writer) *writerMetrics {
	m := &writerMetrics{
		writes: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "federator_kube_import_writes_total",
			Help: "Writes to the API server: ok, raced (a conflict, which is retried), unanswered or refused.",
		}, []string{"kind", "verb", "result"}),
	}
	for u, name := range [...]string{"dead", "flipped", "rest"} { // indexed by Urgency
		m.gauges = append(m.gauges, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name:        "federator_kube_import_queue_services",
			Help:        "Services waiting to be written, by urgency: dead (clients reach no live endpoint), flipped (health changed) or rest.",
			ConstLabels: prometheus.Labels{"urgency": name},
		}, func() float64 {
			if t := w.leading.Load(); t != nil {
				return float64(t.queue.depth()[u])
			}
			return 0
		}))
	}
	m.gauges = append(m.gauges,
		gauge("federator_kube_import_writer", "1 while this replica writes the imports of its cluster.", func() float64 {
			return float64(btoi(w.Leading()))
		}),
		gauge("federator_kube_import_unanswered_seconds", "Seconds since the local API server stopped responding; 0 while it responds.", func() float64 {
			if since := w.StaleSince(); !since.IsZero() {
				return time.Since(since).Seconds()
			}
			return 0
		}),
		gauge("federator_kube_imports", "Services that are imported; 0 on replicas that do not write.",
			func() float64 { return w.stats.sum().imports }),
		gauge("federator_kube_import_foreign_objects", "Objects that block an import because they have its name but another owner.",
			func() float64 { return w.stats.sum().foreign }),
		gauge("federator_kube_import_contested_services", "Services whose objects another controller keeps reverting, so that they are written less often.",
			func() float64 { return w.stats.sum().contested }),
		gauge("federator_kube_import_behind_services", "Services that are not written because their objects were computed from newer data than this replica has.",
			func() float64 { return w.stats.sum().behind }),
		gauge("federator_kube_import_share_error_ratio", "The largest fraction of an import's traffic that is misplaced, because weights are approximated by the number of endpoints.",
			func() float64 { return w.stats.sum().worst }),
	)
	return m
}

func gauge(name, help string, value func() float64) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
}

func (m *writerMetrics) all() []prometheus.Collector {
	return slices.Concat([]prometheus.Collector{m.writes}, m.gauges)
}

func (m *writerMetrics) wrote(w *Write, err error) {
	result := "ok"
	switch {
	case err == nil:
	case isStaleWrite(err):
		result = "raced"
	case isUnavailable(err):
		result = "unanswered"
	default:
		result = "refused"
	}
	m.writes.WithLabelValues(kindOfObject(w.Object), w.Verb.String(), result).Inc()
}

// planStats holds statistics about the latest plan of every service.
type planStats struct {
	mu       sync.Mutex
	services map[catalog.ServiceName]serviceStats
	// rejected has the API server's reason for each service whose write it keeps refusing.
	rejected map[catalog.ServiceName]string
}

type serviceStats struct {
	imported bool
	err      uint64    // the misplaced traffic, in parts per million (unit)
	behind   string    // a cluster of which this replica has older data than the objects, or ""
	since    time.Time // when this replica fell behind the service's objects; set by planStats.record
	// foreign and contested list the objects that have another owner, and those that another controller reverts. They
	// are joined by listSeparator, so that the struct is comparable.
	foreign, contested string
}

type totals struct{ imports, foreign, contested, behind, worst float64 }

// record stores the statistics of a new plan, and returns the previous ones.
func (s *planStats) record(name catalog.ServiceName, stats serviceStats, now time.Time) serviceStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.services[name]
	switch {
	case stats.behind == "":
	case old.behind != "":
		stats.since = old.since
	default:
		stats.since = now
	}
	if stats == (serviceStats{}) {
		delete(s.services, name)
		return old
	}
	if s.services == nil {
		s.services = map[catalog.ServiceName]serviceStats{}
	}
	s.services[name] = stats
	return old
}

func (s *planStats) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.services = nil
	s.rejected = nil
}

// setRejected records why a service's write is refused. An empty reason means that its writes have succeeded.
func (s *planStats) setRejected(name catalog.ServiceName, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if reason == "" {
		delete(s.rejected, name)
		return
	}
	if s.rejected == nil {
		s.rejected = map[catalog.ServiceName]string{}
	}
	s.rejected[name] = reason
}

func (s *planStats) sum() (t totals) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, stats := range s.services {
		t.imports += float64(btoi(stats.imported))
		t.behind += float64(btoi(stats.behind != ""))
		t.worst = max(t.worst, float64(stats.err)/unit)
		t.foreign += float64(len(separated(stats.foreign)))
		t.contested += float64(btoi(stats.contested != ""))
	}
	return t
}

// recordPlan updates the statistics, and reports each new problem of a service once.
func (w *Writer) recordPlan(name catalog.ServiceName, p *Plan) {
	stats := serviceStats{imported: p.Imported, err: p.Err, behind: p.Behind, foreign: joined(p.Foreign), contested: joined(p.Contested)}
	old := w.stats.record(name, stats, time.Now())
	if stats.foreign != "" && stats.foreign != old.foreign {
		w.cfg.Logger.Warn("an object with another owner blocks an import; delete or rename it", "service", name, "objects", stats.foreign)
		for _, object := range p.Foreign {
			w.events.foreign(name, object)
		}
	}
	if stats.contested != "" && old.contested == "" {
		w.cfg.Logger.Warn("another controller keeps reverting the objects of an import, so they are written less often",
			"service", name, "objects", stats.contested)
		for _, object := range p.Contested {
			w.events.contested(name, object)
		}
	}
	if stats.behind != "" && old.behind == "" {
		w.cfg.Logger.Info("an import was written from newer data than this replica has; not updating it until the replica has caught up",
			"service", name, "cluster", stats.behind)
	}
}

const listSeparator = ", " // cannot occur in an object's name

func joined(objects []string) string { return strings.Join(objects, listSeparator) }

func separated(list string) []string {
	if list == "" {
		return nil
	}
	return strings.Split(list, listSeparator)
}
