package envoystats

import (
	"strings"
	"time"

	"github.com/federator/federator/signals"
	"github.com/federator/federator/xds/ir"
)

// An access log learns the bytes of a connection only as a total, which is of use only when the connection ends. The
// counters of a cluster follow the bytes as they flow, but do not know the endpoint. So the bytes of a cluster are
// divided among the rows of its connections, by their number. That is exact while all of them go to one place.

// clusterTraffic is what one message says about the TCP connections of a cluster.
type clusterTraffic struct {
	sent, received uint64
	parts          []part
	// See closed.go for these.
	empty                               []emptyConnections
	destroyedLocally, destroyedRemotely uint64
}

// part has some connections of the row with an index.
type part struct {
	row    int
	weight float64
}

// statisticsName returns the same for the name of a cluster and for the name of its statistics.
func statisticsName(cluster string) string {
	return strings.Map(func(r rune) rune {
		if r == '.' || r == ':' {
			return '_'
		}
		return r
	}, cluster)
}

func (m *reading) cluster(name string) *clusterTraffic {
	name = statisticsName(name)
	if m.clusters[name] == nil {
		m.clusters[name] = &clusterTraffic{}
	}
	return m.clusters[name]
}

// readBytes reads a counter of a cluster, or of the TCP proxy of a --forward port, which has the name of its cluster.
func (m *reading) readBytes(name string, counter *metric) bool {
	_, name, _ = strings.Cut(name, ".")
	dot := strings.LastIndexByte(name, '.')
	n, ok := counter.number(sumField, maxBytes)
	if !ok || dot < 0 {
		return false
	}
	cluster, _, _ := strings.Cut(name[:dot], ir.LimitsInfix)
	c := m.cluster(strings.TrimSuffix(cluster, ir.TCPStatisticsSuffix))
	switch name[dot+1:] {
	case "upstream_cx_tx_bytes_total", "downstream_cx_rx_bytes_total":
		c.sent = n
	case "upstream_cx_rx_bytes_total", "downstream_cx_tx_bytes_total":
		c.received = n
	case "upstream_cx_destroy_local_with_active_rq":
		c.destroyedLocally = n
	case "upstream_cx_destroy_remote_with_active_rq":
		c.destroyedRemotely = n
	default:
		return false
	}
	return true
}

func (m *reading) readConnections(s *series, one *metric) bool {
	n, ok := one.number(sumField, maxCount)
	if s.statistic == ir.OpenConnections {
		n, ok = one.number(gaugeField, maxCount)
	}
	if !ok {
		return false
	}
	if strings.HasPrefix(s.target, ir.EgressPrefix) {
		return m.readEgress(s, n)
	}
	if s.statistic == ir.FailedConnections {
		return n == 0 || m.readFailed(s, n)
	}
	i, ok := m.row(s, signals.TCP, verdict{})
	if !ok {
		return n == 0 // Envoy sends an unused gauge until it evicts it
	}
	switch row := &m.Rows[i]; s.statistic {
	case ir.OpenedConnections:
		row.Connections += n
	case ir.OpenConnections:
		row.OpenSeconds += n * uint64(ir.SignalsInterval/time.Second)
	}
	// A gauge of zero gets the last bytes of its connections, unless the cluster has others.
	const closed = 1e-15
	c := m.cluster(s.target)
	c.parts = append(c.parts, part{row: i, weight: max(float64(n), closed)})
	return true
}

func (m *reading) readFailed(s *series, n uint64) bool {
	switch s.kind {
	case ir.PlaintextField:
		return m.readPlaintext(s, n)
	case ir.ClosedField, ir.NobodySpokeField:
		c := m.cluster(s.target)
		c.empty = append(c.empty, emptyConnections{*s, n})
		return true
	case "":
	default:
		return false
	}
	var v verdict // stays empty if the series names no reason
	if s.reason != "" {
		e := s.ending()
		v = m.verdictOf(s, &e, e.OfConnection())
	}
	i, ok := m.row(s, signals.TCP, v)
	if ok {
		countFailed(&m.Rows[i], n)
	}
	return ok
}

// divideBytes adds the bytes to the rows.
func (c *clusterTraffic) divideBytes(rows []signals.Row) {
	var total, sum float64
	for _, p := range c.parts {
		total += p.weight
	}
	var sent, received uint64
	for _, p := range c.parts {
		sum += p.weight
		sentSoFar := uint64(float64(c.sent)*(sum/total) + 0.5)
		receivedSoFar := uint64(float64(c.received)*(sum/total) + 0.5)
		rows[p.row].BytesSent += sentSoFar - sent
		rows[p.row].BytesReceived += receivedSoFar - received
		sent, received = sentSoFar, receivedSoFar
	}
}
