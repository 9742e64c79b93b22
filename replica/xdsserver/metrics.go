package xdsserver

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/xds/translate"
)

// Why the server ends a stream.
const (
	droppedLimit   = "limit"
	droppedInvalid = "invalid"
	droppedSlow    = "slow"
)

type metrics struct {
	clients       prometheus.Gauge
	reporters     prometheus.Gauge
	sent, refused [translate.Kinds]prometheus.Counter
	dropped       *prometheus.CounterVec
}

func newMetrics(r prometheus.Registerer) *metrics {
	sent := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "federator_xds_resources_sent_total",
		Help: "Resources sent, by type: LDS, RDS, CDS or EDS, and for ingress gateways SDS, ECDS or SRDS."}, []string{"type"})
	refused := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "federator_xds_refusals_total", Help: "Responses that xDS clients refused."}, []string{"type"})
	m := &metrics{
		clients:   prometheus.NewGauge(prometheus.GaugeOpts{Name: "federator_xds_clients", Help: "Open xDS streams."}),
		reporters: prometheus.NewGauge(prometheus.GaugeOpts{Name: "federator_xds_load_report_streams", Help: "Open streams of load reports."}),
		dropped: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "federator_xds_dropped_streams_total",
			Help: "Streams that the replica closed, by reason: over a limit, invalid, or too slow."}, []string{"reason"}),
	}
	for k := range translate.Kinds {
		m.sent[k], m.refused[k] = sent.WithLabelValues(k.String()), refused.WithLabelValues(k.String())
	}
	for _, reason := range []string{droppedLimit, droppedInvalid, droppedSlow} {
		m.dropped.WithLabelValues(reason)
	}
	r.MustRegister(sent, refused, m.clients, m.reporters, m.dropped)
	return m
}

// refused counts and logs that a client did not take a response.
func (s *Server) refused(c *client, k translate.Kind, reason string) {
	s.metrics.refused[k].Inc()
	if !s.warnings.Allow() {
		return
	}
	s.Log.Warn("an xDS client refused a response and keeps its previous configuration", "client", c.id(), "id", c.Identity, "peer", c.from, "type", k.String(), "reason", reason)
	if id, err := identity.ParseIDString(c.Identity); err == nil && s.Refused != nil {
		s.Refused(id, fmt.Sprintf("the xDS client %q at %s refused %s and keeps its previous configuration: %q; see federator xds clients", c.node, c.Address, k, reason))
	}
}

// ended counts and logs the end of a stream if a limit or a mistake was the cause.
func (s *Server) ended(conn Conn, err error) {
	switch end := status.Convert(err); end.Code() {
	case codes.ResourceExhausted:
		s.drop(conn, droppedLimit, end.Message())
	case codes.InvalidArgument:
		s.drop(conn, droppedInvalid, end.Message())
	}
}

func (s *Server) drop(conn Conn, reason, why string) {
	s.metrics.dropped.WithLabelValues(reason).Inc()
	id, _ := conn.Peer()
	if s.warnings.Allow() {
		s.Log.Warn("closed the stream of an xDS client", "id", id.String(), "peer", conn.RemoteAddr(), "reason", why)
	}
}
