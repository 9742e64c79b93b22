package traffic

import (
	"slices"
	"strings"

	"github.com/federator/federator/internal/lists"
)

// Client is a kind of client, or a set of kinds combined with "|".
type Client uint8

// The kinds of clients.
const (
	Envoy Client = 1 << iota
	GRPCGo
	GRPCJava
	// GRPCCore is gRPC's C-core, on which Python, C++, Ruby and PHP are built.
	GRPCCore
	GRPCNode
	// ConnectionLevel clients choose an endpoint for each connection and never see a request:
	// DNS, kube-proxy, and Envoy on a TCP port.
	ConnectionLevel

	// GRPC is all languages. It also stands for a gRPC client whose language is unknown.
	GRPC = GRPCGo | GRPCJava | GRPCCore | GRPCNode
	// RequestLevel is all clients that route each request.
	RequestLevel = Envoy | GRPC
	// AllClients is every kind of client.
	AllClients = RequestLevel | ConnectionLevel
)

// Names returns the names of the clients in the set.
func (c Client) Names() (names []string) {
	for _, known := range [...]struct {
		set  Client
		name string
	}{
		{Envoy, "Envoy"}, {GRPC, "gRPC"}, {GRPCGo, "gRPC Go"}, {GRPCJava, "gRPC Java"}, {GRPCCore, "gRPC C-core"}, {GRPCNode, "gRPC Node"},
		{ConnectionLevel, "DNS"}, {ConnectionLevel, "kube-proxy"}, {ConnectionLevel, "TCP"},
	} {
		if c&known.set == known.set {
			names = append(names, known.name)
			if known.set == GRPC {
				c &^= GRPC
			}
		}
	}
	return names
}

// String returns a phrase such as "gRPC Go and gRPC Java".
func (c Client) String() string { return joinWithAnd(c.Names()) }

func joinWithAnd(words []string) string {
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " and " + words[last]
	}
	return strings.Join(words, "")
}

// Feature is something that a route or a policy can ask of a client. Its value is its name in
// messages and in the manual.
type Feature string

// The features of routes.
const (
	FeatureSplit          Feature = "weighted splits"
	FeatureMatch          Feature = "path, header and method matches"
	FeatureQueryMatch     Feature = "query matches"
	FeatureHeaderChanges  Feature = "header changes"
	FeatureRewrite        Feature = "rewrites"
	FeatureRedirect       Feature = "redirects"
	FeatureMirror         Feature = "mirrors"
	FeatureRequestTimeout Feature = "request timeouts"
	FeatureTryTimeout     Feature = "timeouts for each try"
	FeatureRetry          Feature = "retries"
	FeatureRetryHTTPCodes Feature = "retries on HTTP status codes"
	FeatureRetryNoCodes   Feature = "retries without grpcCodes"
)

// The features of traffic policies.
const (
	FeatureRetryBudget        Feature = "retry budgets"
	FeatureManyRetries        Feature = "more than four retries"
	FeaturePreferLocalCluster Feature = "the preference for the local cluster"
	FeatureRoundRobin         Feature = "round-robin load balancing"
	FeatureLeastRequest       Feature = "least-request load balancing"
	FeatureRandom             Feature = "random load balancing"
	FeatureHashByHeader       Feature = "ring hashing by header"
	FeatureHashByCookie       Feature = "ring hashing by cookie"
	FeatureORCAWeights        Feature = "weights from ORCA"
	FeatureSlowStart          Feature = "slow start"
	FeatureFailurePercentage  Feature = "ejection by failure percentage"
	FeatureConsecutiveErrors  Feature = "ejection by consecutive errors"
	FeatureEjectMajority      Feature = "ejection of more than half of the endpoints"
	FeatureMaxRequests        Feature = "limits on concurrent requests"
	FeatureConnectionLimits   Feature = "limits on connections and pending requests"
	FeatureConnectionReuse    Feature = "limits on the requests of one connection"
	FeatureFault              Feature = "fault injection"
	FeatureFixedResponse      Feature = "fixed responses"
	FeatureRateLimit          Feature = "rate limits"
	FeatureErrorFailover      Feature = "failover on errors"
)

// The features of access policies. Servers enforce these, so the Client is the kind of server.
const (
	FeatureAccessRules  Feature = "access rules"
	FeatureAccessDryRun Feature = "dry runs of access rules"
)

// The features of telemetry policies.
const (
	FeatureAccessLog Feature = "access logs"
	FeatureTracing   Feature = "tracing by policy"
)

// Capability is a row of the table of capabilities.
type Capability struct {
	Feature Feature
	// Clients are those that support the feature.
	Clients Client
	// Otherwise says what a gRPC client does that lacks the feature, if it does more than ignore it.
	Otherwise string
}

// capabilities is the only record of which client supports what. The translation to xDS, the
// warnings, the status conditions and the table in docs/reference/routes.md all follow from it.
var capabilities = [...]Capability{
	{Feature: FeatureSplit, Clients: AllClients},
	{Feature: FeatureMatch, Clients: RequestLevel},
	{Feature: FeatureQueryMatch, Clients: Envoy, Otherwise: "the match never applies"},
	{Feature: FeatureHeaderChanges, Clients: Envoy},
	{Feature: FeatureRewrite, Clients: Envoy},
	{Feature: FeatureRedirect, Clients: Envoy, Otherwise: "the call fails"},
	{Feature: FeatureMirror, Clients: Envoy},
	{Feature: FeatureRequestTimeout, Clients: RequestLevel},
	{Feature: FeatureTryTimeout, Clients: Envoy},
	{Feature: FeatureRetry, Clients: RequestLevel},
	{Feature: FeatureRetryHTTPCodes, Clients: Envoy},
	{Feature: FeatureRetryNoCodes, Clients: Envoy, Otherwise: "they repeat only calls that no server has received"},
	{Feature: FeatureRetryBudget, Clients: Envoy},
	{Feature: FeatureManyRetries, Clients: Envoy, Otherwise: "they retry four times"},
	{Feature: FeaturePreferLocalCluster, Clients: AllClients},
	{Feature: FeatureRoundRobin, Clients: RequestLevel},
	{Feature: FeatureLeastRequest, Clients: Envoy | GRPCGo | GRPCJava, Otherwise: "round robin is used"},
	{Feature: FeatureRandom, Clients: Envoy, Otherwise: "round robin is used"},
	{Feature: FeatureHashByHeader, Clients: RequestLevel},
	{Feature: FeatureHashByCookie, Clients: Envoy},
	{Feature: FeatureORCAWeights, Clients: RequestLevel &^ GRPCNode, Otherwise: "round robin is used"},
	{Feature: FeatureSlowStart, Clients: Envoy},
	{Feature: FeatureFailurePercentage, Clients: RequestLevel},
	{Feature: FeatureConsecutiveErrors, Clients: Envoy},
	{Feature: FeatureEjectMajority, Clients: Envoy, Otherwise: "they eject at most half"},
	{Feature: FeatureMaxRequests, Clients: RequestLevel},
	{Feature: FeatureConnectionLimits, Clients: Envoy},
	{Feature: FeatureConnectionReuse, Clients: Envoy},
	{Feature: FeatureFault, Clients: RequestLevel},
	{Feature: FeatureFixedResponse, Clients: Envoy},
	{Feature: FeatureRateLimit, Clients: Envoy},
	{Feature: FeatureErrorFailover, Clients: AllClients},
	{Feature: FeatureAccessRules, Clients: RequestLevel},
	{Feature: FeatureAccessDryRun, Clients: Envoy},
	{Feature: FeatureAccessLog, Clients: Envoy},
	{Feature: FeatureTracing, Clients: Envoy, Otherwise: "the program sets up OpenTelemetry itself"},
}

func capabilityOf(feature Feature) Capability {
	for _, c := range &capabilities {
		if c.Feature == feature {
			return c
		}
	}
	return Capability{Feature: feature}
}

// Supports reports whether every client in a set supports a feature.
func Supports(client Client, feature Feature) bool {
	return capabilityOf(feature).Clients&client == client
}

// Limitation is a setting of an object that some clients do not obey.
type Limitation struct {
	// Field is the setting's path in the document, such as "spec.rules[0].filters".
	Field   string
	Feature Feature
	// Clients are those that lack the feature.
	Clients Client
}

// Limitations lists the settings of one object that some clients do not obey.
type Limitations []Limitation

// Use records that a field uses a feature, unless all clients support it.
func (l *Limitations) Use(field string, feature Feature) {
	found := Limitation{Field: field, Feature: feature, Clients: AllClients &^ capabilityOf(feature).Clients}
	if found.Clients != 0 && !slices.Contains(*l, found) {
		*l = append(*l, found)
	}
}

// For returns the limitations of some clients only.
func (l Limitations) For(clients Client) (kept Limitations) {
	for _, found := range l {
		if found.Clients &= clients; found.Clients != 0 {
			kept = append(kept, found)
		}
	}
	return kept
}

// Warnings describes the limitations for a warning or a status condition. It returns one sentence
// for each feature that a gRPC client lacks, and one for all that connection-level clients lack.
func (l Limitations) Warnings() (warnings []string) {
	const maxFields = 3
	requestLevel := l.For(RequestLevel)
	for _, feature := range requestLevel.features() {
		var fields []string
		var clients Client
		for _, found := range requestLevel {
			if found.Feature == Feature(feature) {
				fields = append(fields, found.Field)
				clients = clients | found.Clients
			}
		}
		if len(fields) > maxFields {
			fields = append(fields[:maxFields], "others")
		}
		warning := joinWithAnd(fields) + ": " + clients.String() + " clients do not support " + feature
		if otherwise := capabilityOf(Feature(feature)).Otherwise; otherwise != "" {
			warning += ", so " + otherwise
		}
		warnings = append(warnings, warning)
	}
	if features := l.For(ConnectionLevel).features(); len(features) > 0 {
		warnings = append(warnings, ConnectionLevel.String()+" clients do not see requests, and ignore: "+strings.Join(features, "; "))
	}
	return warnings
}

// features returns each feature once, in the order of first use.
func (l Limitations) features() (features []string) {
	for _, found := range l {
		features = lists.AppendNew(features, string(found.Feature))
	}
	return features
}

// SupportedFilters returns the filters that a client applies. A redirect is kept in any case, because
// the request must not be forwarded.
func SupportedFilters(client Client, f Filters) Filters {
	if !Supports(client, FeatureHeaderChanges) {
		f.RequestHeaders, f.ResponseHeaders = nil, nil
	}
	if !Supports(client, FeatureRewrite) {
		f.Rewrite = nil
	}
	if !Supports(client, FeatureMirror) || len(f.Mirrors) == 0 {
		f.Mirrors = nil
	}
	return f
}
