package envoystats

import (
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/egress/external"
	"github.com/federator/federator/internal/signals"
	"github.com/federator/federator/internal/xds/ir"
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
}

// parseSeries returns false if the name is not that of a known statistic with its fields.
func parseSeries(name string) (s series, ok bool) {
	name, ok = strings.CutPrefix(name, ir.SignalsScope+".")
	s.statistic, name, _ = strings.Cut(name, "."+ir.SignalsTag+".")
	fields := []*string{&s.target, &s.endpoint, &s.tls, &s.protocol, &s.status, &s.grpcStatus, &s.flags}
	switch s.statistic {
	case ir.AnsweredRequests, ir.OtherRequests:
	case ir.OpenedConnections, ir.FailedConnections, ir.OpenConnections:
		fields = fields[:3]
	default:
		return s, false
	}
	ok = ok && strings.Count(name, ir.SignalsSeparator) == len(fields)-1
	for _, field := range fields {
		*field, name, _ = strings.Cut(name, ir.SignalsSeparator)
	}
	return s, ok
}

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
	case s.statistic == ir.FailedConnections || s.hasRequests() && s.protocol == "":
		return ""
	case s.tls != "":
		return signals.Encrypted
	}
	return signals.Plaintext
}

func (s *series) hasFlag(flags ...string) bool {
	for flag := range strings.SplitSeq(s.flags, ",") {
		if slices.Contains(flags, flag) {
			return true
		}
	}
	return false
}

// isUpgrade reports whether the requests became WebSockets or the like.
func (s *series) isUpgrade() bool { return s.status == "1" }

// countRequests adds n requests of the series to their class.
func (s *series) countRequests(c *signals.Counts, n uint64) {
	switch s.status {
	case "":
		c.NoResponse += n
		c.Errors += n
	case "1":
		c.Status2xx += n
	case "2":
		s.countAccepted(c, n)
	case "3":
		c.Status3xx += n
	case "4":
		c.Status4xx += n
	default:
		c.Status5xx += n
		c.Errors += n
	}
}

// countAccepted adds requests with a 2xx status, which can still fail afterwards.
func (s *series) countAccepted(c *signals.Counts, n uint64) {
	number, err := strconv.ParseUint(s.grpcStatus, 10, 32)
	code := codes.Code(number)
	isGRPC := s.grpcStatus != ""
	// Envoy reports UNKNOWN for a stream that its caller has ended before the status.
	cancelled := code == codes.Unknown && s.hasFlag("DC", "DR")
	switch {
	case isGRPC && err == nil && isCallersFault(code):
		c.Status4xx += n
		return
	case isGRPC && (err != nil || code != codes.OK) && !cancelled:
		c.GRPCErrors += n
		c.Errors += n
	case !isGRPC && s.hasFlag("UC", "UR", "UPE", "UT"): // the body broke off
		c.Errors += n
	}
	c.Status2xx += n
}

// isCallersFault reports whether gRPC's own mapping to HTTP gives a 4xx status.
func isCallersFault(code codes.Code) bool {
	switch code {
	case codes.Canceled, codes.InvalidArgument, codes.NotFound, codes.AlreadyExists, codes.PermissionDenied, codes.ResourceExhausted,
		codes.FailedPrecondition, codes.Aborted, codes.OutOfRange, codes.Unauthenticated:
		return true
	}
	return false
}
