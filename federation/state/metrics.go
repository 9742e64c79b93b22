package state

import (
	"cmp"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	commands   *prometheus.CounterVec
	writes     prometheus.Histogram
	all        []prometheus.Collector
	registered []prometheus.Collector // the collectors that this node has registered
}

func newMetrics(n *Node) *metrics {
	m := &metrics{commands: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "federator_state_commands_total", Help: "Commands applied, by type and by refusal code (ok if accepted).",
	}, []string{"type", "code"})}
	m.writes = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "federator_state_disk_write_seconds",
		Help:    "Duration of Raft's completed writes to the disk, including fsync. An idle replica writes every 3 s.",
		Buckets: []float64{0.001, 0.005, 0.025, 0.1, 0.25, 0.5, 1, 2.5, 5, 10},
	})
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	m.all = []prometheus.Collector{
		m.commands,
		m.writes,
		gauge("federator_state_disk_stalled_seconds", "Time for which Raft has waited for the disk to complete a write; 0 if none is pending.",
			func() float64 { return n.watch.stalled().Seconds() }),
		gauge("federator_state_leader", "1 if this replica leads the region's Raft.", func() float64 { return boolToFloat(n.IsLeader()) }),
		gauge("federator_state_halted", "1 if this replica halted at a command it does not understand.",
			func() float64 { return boolToFloat(n.machine.haltedErr() != nil) }),
		gauge("federator_state_applied_index", "Last log index applied.", func() float64 { return float64(n.raft.AppliedIndex()) }),
		gauge("federator_state_last_index", "Last log index on this replica's disk.", func() float64 { return float64(n.raft.LastIndex()) }),
		gauge("federator_state_export_seq", "Sequence number of the last exported change in this epoch.", func() float64 {
			var seq uint64
			n.Read(func(s *State) { seq = s.Version().Seq })
			return float64(seq)
		}),
		gauge("federator_state_disk_free_bytes", "Free space of the data directory's disk.", n.diskFree),
		gauge("federator_state_disk_troubles", "Kinds of disk write that failed in the last 30 s, or have not succeeded since they failed.",
			func() float64 { return float64(len(n.diskErrors.list())) }),
	}
	return m
}

func (m *metrics) countCommand(t Type, r Result) {
	m.commands.WithLabelValues(string(t), cmp.Or(r.Code, "ok")).Inc()
}

func (m *metrics) observeWrite(took time.Duration) { m.writes.Observe(took.Seconds()) }

func (m *metrics) register(to prometheus.Registerer) error {
	if to == nil {
		return nil
	}
	for _, c := range m.all {
		if err := to.Register(c); err != nil {
			m.unregister(to)
			return fmt.Errorf("register metrics: %w", err)
		}
		m.registered = append(m.registered, c)
	}
	return nil
}

func (m *metrics) unregister(from prometheus.Registerer) {
	for _, c := range m.registered {
		from.Unregister(c)
	}
	m.registered = nil
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
