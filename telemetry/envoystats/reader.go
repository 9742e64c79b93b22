package envoystats

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/acceptqueue"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/cause"
	"github.com/federator/federator/xds/ir"
)

// Greater values in one series cannot be true, and are ignored.
const (
	maxCount   = 100_000_000
	maxBytes   = 1 << 40
	maxBuckets = 500
	maxLatency = time.Hour
)

// Envoy sends at most maxExpectedRows histograms in one message.
const maxExpectedRows = 20

// Reader reads the messages of all Envoys of one replica.
type Reader struct {
	destinations *destinations
	gateways     *ingress.Reporters
	// buffer is nil unless the reader is borrowed, and idle has the readers that were.
	buffer *buffer
	idle   sync.Pool
}

// NewReader returns a reader that accepts the destinations of a view, and the answers and rules of gateways.
func NewReader(v *ir.View, gateways *ingress.Reporters) *Reader {
	r := &Reader{destinations: &destinations{view: v, found: map[destination]foundDestination{}}, gateways: gateways}
	r.destinations.asked.byCaller = map[string]map[string]time.Time{}
	return r
}

// reading is the state while one message is read.
type reading struct {
	signals.Report
	buffer       *buffer
	destinations *destinations
	now          time.Time
	gateways     *ingress.Reporters
	// gateway is nil unless the sender is an Envoy of one.
	gateway *ingress.Gateway
	// route is set while a series is read for the figures of a rule.
	route string
	// rows has the index of each row after the first maxExpectedRows. To search those costs less than to hash their large keys.
	rows map[signals.Key]int
	// clusters has the TCP traffic by the result of [statisticsName].
	clusters map[string]*clusterTraffic
	// pools has the saturation by the name of each cluster's statistics.
	pools map[string]pool
	// denials and strict have what was looked up in the policies.
	denials map[cause.Call]denial
	strict  map[netip.AddrPort]strictService
}

func (r *Reader) newReading(caller, clientRegion string, now time.Time) *reading {
	b := r.buffer
	if b == nil {
		b = &buffer{}
	}
	return &reading{
		Report:       signals.Report{Caller: caller, ClientRegion: clientRegion, Rows: b.rows},
		buffer:       b,
		destinations: r.destinations,
		now:          now,
		gateways:     r.gateways,
		gateway:      r.gateways.GatewayOf(caller),
		rows:         map[signals.Key]int{},
		clusters:     map[string]*clusterTraffic{},
		pools:        map[string]pool{},
		denials:      map[cause.Call]denial{},
	}
}

// Read returns the report of an encoded ExportMetricsServiceRequest from an authenticated caller, which is a SPIFFE ID.
func (r *Reader) Read(message []byte, caller, clientRegion string, now time.Time) (signals.Report, error) {
	m := r.newReading(caller, clientRegion, now)
	late, err := eachMetric(message, func(one *metric) {
		if !m.read(one) {
			m.Ignored++
		}
	})
	if err != nil {
		return signals.Report{}, err
	}
	m.Late = late && m.gateway == nil
	for _, c := range m.clusters {
		c.divideBytes(m.Rows)
		m.countEmpty(c)
	}
	m.addSaturation()
	m.buffer.keep(m.Rows)
	m.Rows = slices.DeleteFunc(m.Rows, func(row signals.Row) bool { return row.IsZero() })
	m.separateRoutes()
	return m.Report, nil
}

// read adds one series, or returns false.
func (m *reading) read(one *metric) bool {
	name := string(one.name)
	switch {
	case len(name) > 2*ir.MaxName:
		return false
	case strings.HasPrefix(name, "cluster."):
		return m.readCluster(name, one)
	case strings.HasPrefix(name, "http."):
		return m.readFailedOpen(name, one)
	case strings.HasPrefix(name, "tcp."):
		return m.readBytes(name, one)
	case strings.HasPrefix(name, "server.stats_overflow."): // requests and connections for which Envoy had no series left
		n, ok := one.number(sumField, maxCount)
		if m.gateway != nil && strings.HasSuffix(name, ".histogram") {
			m.DroppedRoutes += n
		} else {
			m.Dropped += n
		}
		return ok
	}
	if cpu, found := acceptqueue.ParseReportedName(name); found {
		return m.readAccepts(cpu, one)
	}
	if target, found := strings.CutPrefix(name, failedPrefix); found &&
		(strings.HasPrefix(target, ir.UnknownHostPrefix) || strings.HasPrefix(target, ir.UnknownPortPrefix)) {
		return m.readUnknown(target, one)
	}
	s, ok := parseSeries(name)
	switch {
	case !ok:
		return false
	case s.isOfGatewayRule():
		m.readGatewayRule(s, one)
		return true
	case s.isCountedAgain():
		m.readCountedOnce(&s, one)
		return true
	case s.hasRequests():
		m.readCountedOnce(&s, one)
		m.readServiceRule(s, one)
		return m.readRequests(&s, one)
	}
	return m.readConnections(&s, one)
}

// row returns the index of the row of a series, or false if the caller cannot have its destination.
func (m *reading) row(s *series, protocol signals.Protocol, v verdict) (int, bool) {
	d := s.destination()
	if d.kind == signals.External {
		if _, namespace := ir.WorkloadName(m.Caller); d.service.Namespace != namespace {
			return 0, false
		}
	}
	d, ok := m.destinations.accept(d, m.now)
	if m.gateway != nil && ir.IsOwnAnswer(s.target) {
		d, ok = ownAnswers(m.gateway), true
	}
	if !ok {
		return 0, false
	}
	if v.cause.IsCallerFault() {
		return m.rowOf(callerFault(d.service), protocol, "", v), true
	}
	return m.rowOf(d, protocol, s.encryption(), v), true
}

func (m *reading) rowOf(d destination, protocol signals.Protocol, encryption signals.Encryption, v verdict) int {
	key := signals.Key{
		Caller:       m.Caller,
		ClientRegion: m.ClientRegion,
		Service:      d.service,
		Version:      d.version,
		Locality:     catalog.Locality{Region: d.region},
		Cluster:      d.cluster,
		Kind:         d.kind,
		Protocol:     protocol,
		Encryption:   encryption,
		Cause:        v.cause,
		Rule:         v.rule,
		Route:        m.route,
	}
	for i := range min(len(m.Rows), maxExpectedRows) {
		if row := &m.Rows[i]; row.Service == key.Service && row.Key == key {
			return i
		}
	}
	i, exists := m.rows[key]
	if !exists {
		i = len(m.Rows)
		if i >= maxExpectedRows {
			m.rows[key] = i
		}
		m.Rows = append(m.Rows, signals.Row{Key: key, Counts: m.buffer.emptyCounts(i)})
	}
	return i
}

func (m *reading) readRequests(s *series, histogram *metric) bool {
	ok := histogram.isHistogram()
	if !ok || len(histogram.buckets) == 0 {
		return ok
	}
	unit := time.Microsecond
	if s.statistic == ir.OtherRequests {
		unit = time.Millisecond
	}
	e := new(s.ending())
	e.AtGateway = m.gateway != nil
	patience := cause.Patience(m.Caller)
	row := -1
	for _, b := range histogram.buckets {
		latency := time.Duration(min(b.middle*float64(unit), float64(maxLatency)))
		if waitedLong := e.Class == "" && latency >= patience; row < 0 || waitedLong != e.WaitedLong {
			m.addPending(row, s, e)
			e.WaitedLong = waitedLong
			if row, ok = m.row(s, signals.HTTP, m.verdictOf(s, e, e.Cause())); !ok {
				return false
			}
		}
		m.buffer.pending.Latency.Add(latency, b.count)
	}
	m.addPending(row, s, e)
	return true
}

// addPending moves the pending requests, which all have one ending, to a row.
func (m *reading) addPending(row int, s *series, e *cause.Ending) {
	n := m.buffer.pending.Latency.Count()
	if n == 0 {
		return
	}
	countRequests(&m.Rows[row], e, n)
	if !s.isUpgrade() { // for which Envoy has measured the whole session
		m.Rows[row].Latency.Merge(m.buffer.pending.Latency)
	}
	m.buffer.pending.Reset()
}
