package gossip

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// The reasons for dropping a packet or a message.
const (
	dropOversize      = "oversize"
	dropUndecodable   = "undecodable"
	dropUndecryptable = "undecryptable"
	dropOverflow      = "overflow"
	dropShut          = "cut-off" // an isolation drill is running
	dropRate          = "rate"
	dropUnknown       = "unknown" // an unexpected heartbeat reply
)

type metrics struct {
	heartbeats *prometheus.CounterVec
	messages   *prometheus.CounterVec
	dropped    *prometheus.CounterVec
	rtt        *prometheus.GaugeVec
	skew       *prometheus.GaugeVec
	silent     *prometheus.GaugeVec
	isolated   prometheus.Gauge
	pauses     prometheus.Counter

	mu                sync.Mutex
	heartbeatCounters map[heartbeatLabels]prometheus.Counter // caches the heartbeat counters, which are slow to look up
}

type heartbeatLabels struct{ region, result string }

func newMetrics(reg prometheus.Registerer, queued func() float64) (*metrics, error) {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "federator_gossip_" + name, Help: help}, labels)
	}
	gauge := func(name, help string, labels ...string) *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "federator_gossip_" + name, Help: help}, labels)
	}
	m := &metrics{
		heartbeatCounters: map[heartbeatLabels]prometheus.Counter{},

		heartbeats: counter("echoes_total", "Heartbeats to each region, by result: sent, answered, lost.", "region", "result"),
		messages:   counter("messages_total", "Gossip messages, by direction (in, out) and kind.", "direction", "kind"),
		dropped: counter("dropped_total",
			"Dropped packets, messages and streams, by reason: oversize, undecodable, undecryptable, overflow, rate, "+
				"unknown, or cut-off (by an isolation drill).", "reason"),
		rtt:      gauge("rtt_seconds", "Round-trip time to each region: the shortest of the last 32 heartbeats.", "region"),
		skew:     gauge("clock_skew_seconds", "Largest clock offset of a replica in each region. Positive if that clock is ahead.", "region"),
		silent:   gauge("region_silent", "1 while this replica considers the region unreachable (silent).", "region"),
		isolated: prometheus.NewGauge(prometheus.GaugeOpts{Name: "federator_gossip_isolated", Help: "1 while every other region is unreachable."}),
		pauses: prometheus.NewCounter(prometheus.CounterOpts{Name: "federator_gossip_pauses_total",
			Help: "Times that this process was paused for 200 ms or more, which delays failure detection."}),
	}
	pending := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "federator_gossip_pending_changes", Help: "Health changes waiting to be gossiped.",
	}, queued)
	if reg == nil {
		return m, nil
	}
	for _, c := range []prometheus.Collector{m.heartbeats, m.messages, m.dropped, m.rtt, m.skew, m.silent, m.isolated, m.pauses, pending} {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (m *metrics) drop(reason string) { m.dropped.WithLabelValues(reason).Inc() }

func (m *metrics) countHeartbeat(region, result string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	labels := heartbeatLabels{region, result}
	counter := m.heartbeatCounters[labels]
	if counter == nil {
		counter = m.heartbeats.WithLabelValues(region, result)
		m.heartbeatCounters[labels] = counter
	}
	counter.Inc()
}

func (m *metrics) message(direction, kind string) {
	m.messages.WithLabelValues(direction, kind).Inc()
}

func (m *metrics) reach(r Reach) {
	m.silent.Reset()
	for region, silent := range r.Silent {
		m.silent.WithLabelValues(region).Set(boolToFloat(silent))
	}
	m.isolated.Set(boolToFloat(r.Isolated))
}

func (m *metrics) setRTT(region string, rtt time.Duration) {
	m.rtt.WithLabelValues(region).Set(rtt.Seconds())
}

func (m *metrics) setSkew(region string, skew time.Duration) {
	m.skew.WithLabelValues(region).Set(skew.Seconds())
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
