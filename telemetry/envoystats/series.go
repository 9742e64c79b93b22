package envoystats

import (
	"cmp"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/cause"
	"github.com/federator/federator/xds/ir"
)

// series is the name of a series, divided into its fields.
type series struct {
	statistic string
	target    string
	endpoint  string
	tls       string
	// Only requests have the other fields.
	protocol   string
	status     string
	grpcStatus string
	flags      string
	// kind is the fourth field of some failed connections, and reason is the second tag of a series that has one.
	kind, reason string
}

// parseSeries returns false if the name is not that of a known statistic with its fields.
func parseSeries(name string) (s series, ok bool) {
	name, ok = strings.CutPrefix(name, ir.SignalsScope+".")
	s.statistic, name, _ = strings.Cut(name, "."+ir.SignalsTag+".")
	if at := strings.LastIndex(name, reasonInfix); at >= 0 {
		s.reason = name[at+len(reasonInfix):]
		name = name[:at]
	}
	fields := []*string{&s.target, &s.endpoint, &s.tls, &s.protocol, &s.status, &s.grpcStatus, &s.flags}
	switch s.statistic {
	case ir.AnsweredRequests, ir.OtherRequests:
	case ir.OpenedConnections, ir.FailedConnections, ir.OpenConnections:
		fields = fields[:3]
		if s.statistic == ir.FailedConnections && strings.Count(name, ir.SignalsSeparator) == len(fields) {
			fields = []*string{&s.target, &s.endpoint, &s.tls, &s.kind} // append would move s to the heap
		}
	default:
		return s, false
	}
	ok = ok && strings.Count(name, ir.SignalsSeparator) == len(fields)-1
	for _, field := range fields {
		*field, name, _ = strings.Cut(name, ir.SignalsSeparator)
	}
	if s.statistic == ir.FailedConnections {
		s.tls, s.flags, _ = strings.Cut(s.tls, ",")
	}
	return s, ok
}

const (
	reasonInfix  = "." + ir.ReasonTag + "."
	failedPrefix = ir.SignalsScope + "." + ir.FailedConnections + "." + ir.SignalsTag + "."
)

func (s *series) hasRequests() bool {
	return s.statistic == ir.AnsweredRequests || s.statistic == ir.OtherRequests
}

// isCountedAgain reports whether an ingress gateway has passed the requests on to a listener of its own.
func (s *series) isCountedAgain() bool {
	return strings.HasPrefix(s.target, ir.ObservedPrefix) && s.protocol != ""
}

// destination returns where the traffic went. The result may not exist.
func (s *series) destination() (d destination) {
	if service, _, ok := ir.ParseExternalCluster(s.target); ok {
		return destination{kind: signals.External, service: service, version: service, region: external.Region, cluster: external.Region}
	}
	target := strings.TrimPrefix(s.target, ir.ObservedPrefix)
	if service, _, ok := ir.ParseLocalCluster(target); ok {
		d.kind = signals.Local
		d.service = service
	} else {
		host, _, _ := strings.Cut(target, ":")
		d.kind = signals.Federated
		d.service.Name, d.service.Namespace, _ = strings.Cut(host, ".")
	}
	d.region, d.cluster, d.version = ir.ParseEndpointLabel(s.endpoint)
	if d.version == (catalog.ServiceName{}) {
		d.version = d.service
	}
	return d
}

// encryption is unknown unless Envoy had a connection to an endpoint.
func (s *series) encryption() signals.Encryption {
	switch {
	case s.statistic == ir.FailedConnections && s.kind != ir.ClosedField && s.kind != ir.NobodySpokeField || s.hasRequests() && s.protocol == "":
		return ""
	case s.tls != "":
		return signals.Encrypted
	}
	return signals.Plaintext
}

// item returns the value of an item among the flags, or "".
func (s *series) item(name string) string {
	if !strings.Contains(s.flags, name) { // as is usual
		return ""
	}
	for item := range strings.SplitSeq(s.flags, ",") {
		if key, value, _ := strings.Cut(item, "="); key == name {
			return value
		}
	}
	return ""
}

// ending returns what the series says about the end of its requests or connections.
func (s *series) ending() cause.Ending {
	return cause.Ending{
		Class:      s.status,
		GRPCStatus: cmp.Or(s.grpcStatus, s.item(ir.WebStatusItem)),
		Flags:      s.flags,
		Reason:     s.reason,
		Mark:       s.item(ir.MarkItem),
		Connected:  s.protocol != "",
		EdgeLimits: s.item(ir.LimitGuard) != "",
		External:   ir.IsExternal(s.target),
		OwnAnswer:  ir.IsOwnAnswer(s.target),
		Expired:    s.statistic == ir.OtherRequests && s.status == "2",
	}
}

// isUpgrade reports whether the requests became WebSockets or the like.
func (s *series) isUpgrade() bool { return s.status == "1" }

// countRequests adds n requests with one ending to their class.
func countRequests(row *signals.Row, e *cause.Ending, n uint64) {
	if row.Cause.IsError() {
		row.Errors += n
	}
	switch code, _ := e.Code(); {
	case e.Class == "":
		row.NoResponse += n
	case e.Class == "1":
		row.Status2xx += n
	case e.Class == "2" && (cause.BlamesCaller(code) && row.Cause != signals.DeadlineExceeded || row.Cause == signals.NoRoute), e.Class == "4":
		row.Status4xx += n
	case e.Class == "2":
		row.Status2xx += n
		if code != codes.OK && row.Cause.IsError() {
			row.GRPCErrors += n
		}
	case e.Class == "3":
		row.Status3xx += n
	default:
		row.Status5xx += n
	}
}

// countFailed adds n connections that have failed, that the mesh has refused, or on which nobody spoke.
func countFailed(row *signals.Row, n uint64) {
	row.Connections += n
	if !row.Cause.IsRefusal() && !row.Cause.IsUnfinished() {
		row.Failures += n
	}
}
