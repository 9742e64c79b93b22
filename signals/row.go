package signals

import (
	"cmp"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
)

// Kind says what the name of a destination refers to. Destinations of different kinds may share a name.
type Kind string

// The kinds of destinations.
const (
	Federated Kind = "federated"
	// Local is a Service of the caller's own cluster.
	Local Kind = "local"
	// External is an external service. Its region and its cluster are "external".
	External Kind = "external"
	// Gateway is an ingress gateway, for its answers that belong to no service.
	Gateway Kind = "gateway"
	// CallerFault has the calls to a destination of any kind that failed on the caller's side. They are kept apart, so that
	// they affect neither the health of a service nor any decision about it.
	CallerFault Kind = "caller-fault"
)

// Protocol says whether Envoy saw requests or only connections.
type Protocol string

// The protocols. HTTP includes gRPC.
const (
	HTTP Protocol = "http"
	TCP  Protocol = "tcp"
)

// Encryption is what Envoy observed on its connection. It is empty if no connection was made.
type Encryption string

// The known values of [Encryption].
const (
	Encrypted Encryption = "encrypted"
	Plaintext Encryption = "plaintext"
)

// Key says who sent traffic, where it went, and how.
type Key struct {
	// Caller is the SPIFFE ID in the certificate of the Envoy that counted, which is that of the client.
	Caller       string
	ClientRegion string
	// Service is the service that the client called. Version is the backend that served the
	// requests, which is Service itself unless a route or a rollout names another one.
	Service, Version catalog.ServiceName
	// Locality and Cluster are those of the endpoints. Each part is empty if it is unknown, or if
	// the traffic reached no endpoint.
	Locality catalog.Locality
	Cluster  string

	Kind       Kind
	Protocol   Protocol
	Encryption Encryption
	// Proxyless is true for the refused calls of a gRPC client, which a replica has taken from its load reports.
	Proxyless bool

	Cause Cause
	// Rule names the policy and the rule that refused the traffic, as far as they are known. For a [CallerFault] it has
	// what the caller asked for.
	Rule string
	// Route names the rule of a route that matched. Only the rows of [Report.Routes] have it.
	Route string
}

// NoRule is the Route of the requests that match no rule of a gateway.
const NoRule = "no rule"

// Compare orders keys by service, version, caller, client and destination.
func (k Key) Compare(o Key) int {
	return cmp.Or(
		k.Service.Compare(o.Service), cmp.Compare(k.Kind, o.Kind), k.Version.Compare(o.Version),
		strings.Compare(k.Caller, o.Caller), strings.Compare(k.ClientRegion, o.ClientRegion),
		k.Locality.Compare(o.Locality), strings.Compare(k.Cluster, o.Cluster),
		cmp.Compare(k.Protocol, o.Protocol), cmp.Compare(k.Encryption, o.Encryption),
		cmp.Compare(k.Cause, o.Cause), strings.Compare(k.Rule, o.Rule), strings.Compare(k.Route, o.Route),
	)
}

// Counts describe the traffic of a period. A request counts once, however often it was retried.
// A copy shares the memory of its [Histogram] with the original.
type Counts struct {
	// Each finished request is in exactly one of these classes. Status2xx includes upgraded
	// connections. NoResponse has the requests that ended without a status.
	Status2xx, Status3xx, Status4xx, Status5xx, NoResponse uint64
	// GRPCErrors is the number of requests with a gRPC status that means a failure of the server.
	// They are also in the class of their HTTP status, which usually is 200.
	GRPCErrors uint64
	// Errors is the number of requests that failed; see [Cause.IsError].
	Errors  uint64
	Latency Histogram

	// Connections counts TCP connections, and includes the Failures, which could not be established or were closed at once.
	Connections, Failures uint64
	// BytesSent went from the client to the server, and BytesReceived came back.
	BytesSent, BytesReceived uint64
	// OpenSeconds is how long the connections were open, summed over all of them.
	OpenSeconds uint64
}

// Requests returns the number of finished requests, including the errors.
func (c Counts) Requests() uint64 {
	return c.Status2xx + c.Status3xx + c.Status4xx + c.Status5xx + c.NoResponse
}

// IsZero reports whether there was no traffic.
func (c Counts) IsZero() bool {
	for _, n := range c.numbers() {
		if *n > 0 {
			return false
		}
	}
	return len(c.Latency.counts) == 0
}

// Add adds other counts to c.
func (c *Counts) Add(o Counts) {
	own := c.numbers()
	for i, n := range o.numbers() {
		*own[i] += *n
	}
	c.Latency.Merge(o.Latency)
}

const numberOfCounts = 12

// numbers lists the fields other than the histogram. Their order is part of the packed form.
func (c *Counts) numbers() [numberOfCounts]*uint64 {
	return [...]*uint64{
		&c.Status2xx, &c.Status3xx, &c.Status4xx, &c.Status5xx, &c.NoResponse, &c.GRPCErrors, &c.Errors,
		&c.Connections, &c.Failures, &c.BytesSent, &c.BytesReceived, &c.OpenSeconds,
	}
}

// Row holds the counts of one key.
type Row struct {
	Key
	Counts
}

// Report holds the traffic that one Envoy has seen since its previous report.
type Report struct {
	// Caller is the SPIFFE ID in the Envoy's certificate, and ClientRegion is where the Envoy is.
	// They replace those of the rows.
	Caller       string
	ClientRegion string
	Rows         []Row
	Saturation   []SaturationRow
	// Routes count some of the same requests again, by the rule of their route.
	Routes []Row
	// Late is true if the Envoy was paused when the report was due.
	Late bool
	// Overloaded is true if new connections reached the Envoy faster than it served them.
	Overloaded bool
	// FailedOpen names the sections externalProcessor whose failOpen has let requests pass.
	FailedOpen []string
	// Ignored counts the entries with an unknown destination or an impossible value.
	Ignored int
	// Dropped counts the requests and connections for which the Envoy itself had no series left.
	Dropped uint64
	// DroppedRoutes is that for the requests of an ingress gateway. Its Envoy does not say whether it lacked a series for
	// the rule, which has the lower limit, or for the service.
	DroppedRoutes uint64
}

// ReportInterval is how often an Envoy sends its signals. Printed bootstraps contain it, so it must not change.
const ReportInterval = 5 * time.Second
