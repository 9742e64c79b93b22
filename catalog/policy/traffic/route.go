package traffic

import "cmp"

// Route is the stored form of an HTTPRoute or a GRPCRoute. Namespaces are always filled in.
type Route struct {
	Parents []Parent    `json:"parents"`
	Rules   []RouteRule `json:"rules"`
	// Gateways and Hostnames are stored only for an operator's route, and require [raftprotocol.Ingress].
	Gateways  []GatewayParent `json:"gateways,omitempty"`
	Hostnames []string        `json:"hostnames,omitempty"`
}

// GatewayParent is a Gateway or a ListenerSet to whose listeners a route attaches.
type GatewayParent struct {
	Kind Kind `json:"kind"`
	Name Name `json:"name"`
	// Listener and Port select some of its listeners.
	Listener string `json:"listener,omitempty"`
	Port     uint16 `json:"port,omitempty"`
}

// Parent is a service whose requests a route governs.
type Parent struct {
	Service Name `json:"service"`
	// Import is true for a ServiceImport, and false for a Service. A cluster's route on a Service
	// applies only to that cluster; see [Merge].
	Import bool `json:"import,omitempty"`
	// Port and PortName select one port of the service. Without them the route governs all ports.
	Port     uint16 `json:"port,omitempty"`
	PortName string `json:"portName,omitempty"`
}

// RouteRule is a rule as it was written.
type RouteRule struct {
	Name string `json:"name,omitempty"`
	// Matches are alternatives. A rule without matches applies to every request.
	Matches []Match `json:"matches,omitempty"`
	Action
	// CORS applies only to Gateways.
	CORS *CORS `json:"cors,omitempty"`
	// ExternalAuth requires that all parents are Gateways. Set it with [RouteRule.SetExternalAuth].
	ExternalAuth *ExternalAuth `json:"externalAuth,omitempty"`
	Barrier      *Barrier      `json:"RETRY,omitempty"`
}

// Match is a set of conditions that must all hold. The zero Match applies to every request.
type Match struct {
	// Path is empty in a GRPCRoute, and for the prefix "/".
	Path     string   `json:"path,omitempty"`
	PathType PathType `json:"pathType,omitempty"`
	// Written is the regular expression with (?i) of which Path is the result of [ExpandAnyCase], or empty.
	Written string `json:"written,omitempty"`
	// Method is the HTTP method.
	Method string `json:"method,omitempty"`
	// GRPCService and GRPCMethod are set only in a GRPCRoute. An empty one matches anything.
	GRPCService string `json:"grpcService,omitempty"`
	GRPCMethod  string `json:"grpcMethod,omitempty"`
	GRPCRegex   bool   `json:"grpcRegex,omitempty"`
	// Headers have names in lower case.
	Headers []ValueMatch `json:"headers,omitempty"`
	Query   []ValueMatch `json:"query,omitempty"`
}

// PathType says how a path is compared.
type PathType string

// The types of path matches. A prefix matches whole path segments, and is stored without a
// trailing slash. A regular expression has RE2 syntax, and must match the whole path.
const (
	PathPrefix PathType = ""
	PathExact  PathType = "Exact"
	PathRegex  PathType = "RegularExpression"
)

// ValueMatch is a condition on a header or a query parameter.
type ValueMatch struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	Regex bool   `json:"regex,omitempty"`
}

// WrittenPath returns the path as the author of the route wrote it.
func (m *Match) WrittenPath() string { return cmp.Or(m.Written, m.Path) }

// All reports whether the match applies to every request.
func (m *Match) All() bool {
	return m.Path == "" && m.Method == "" && m.GRPCService == "" && m.GRPCMethod == "" && len(m.Headers) == 0 && len(m.Query) == 0
}

// Action is what happens to the requests that match a rule.
type Action struct {
	Filters  Filters   `json:"filters,omitzero"`
	Backends []Backend `json:"backends,omitempty"`
	// Timeouts and Retry take precedence over those of a TrafficPolicy.
	Timeouts *Timeouts `json:"timeouts,omitempty"`
	Retry    *Retry    `json:"retry,omitempty"`
}

// Backend is a service that receives requests on behalf of a parent.
type Backend struct {
	Service Name `json:"service"`
	// Import is true if it was written as a ServiceImport.
	Import bool `json:"import,omitempty"`
	// OtherKind is GROUP/KIND if it was written as neither a Service nor a ServiceImport. Such a
	// backend cannot be used.
	OtherKind string `json:"otherKind,omitempty"`
	// Port is the backend's service port. Zero means the port that the client asked for.
	Port uint16 `json:"port,omitempty"`
	// Weight is relative to the other backends of the rule. It is not used for a mirror.
	Weight  uint32  `json:"weight"`
	Filters Filters `json:"filters,omitzero"`

	// Cluster, if set, is the only cluster whose endpoints serve. [Merge] sets it.
	Cluster string `json:"-"`
	// Problem says why the backend cannot be used. Its share of the requests then fails with
	// status 500, or UNAVAILABLE in gRPC, and a mirror is skipped. [Merge] sets it.
	Problem string `json:"-"`
}

// Target identifies the endpoints of a backend.
type Target struct {
	Service Name
	// Cluster is empty for the endpoints of all clusters.
	Cluster string
}

// Target returns the key of the backend's endpoints in catalog.Service.Versions.
func (b *Backend) Target() Target { return Target{b.Service, b.Cluster} }

// Filters change a request or its response.
type Filters struct {
	RequestHeaders  *HeaderChanges `json:"requestHeaders,omitempty"`
	ResponseHeaders *HeaderChanges `json:"responseHeaders,omitempty"`
	Rewrite         *Rewrite       `json:"rewrite,omitempty"`
	Redirect        *Redirect      `json:"redirect,omitempty"`
	Mirrors         []Mirror       `json:"mirrors,omitempty"`
}

// IsZero reports whether there is no filter.
func (f Filters) IsZero() bool {
	return f.RequestHeaders == nil && f.ResponseHeaders == nil && f.Rewrite == nil && f.Redirect == nil && len(f.Mirrors) == 0
}

// HeaderChanges modify headers. Names are in lower case, and values are literal text.
type HeaderChanges struct {
	Set    []Header `json:"set,omitempty"`
	Add    []Header `json:"add,omitempty"`
	Remove []string `json:"remove,omitempty"`
}

// Header is an HTTP header.
type Header struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Rewrite changes the host or the path of a request. At most one of FullPath and Prefix is set.
type Rewrite struct {
	Hostname string  `json:"hostname,omitempty"`
	FullPath *string `json:"fullPath,omitempty"`
	// Prefix replaces the prefix that the rule matched.
	Prefix *string `json:"prefix,omitempty"`
}

// Redirect answers a request with a redirection. Parts that are not set are those of the request.
type Redirect struct {
	Rewrite
	Scheme     string `json:"scheme,omitempty"`
	Port       uint16 `json:"port,omitempty"`
	StatusCode int    `json:"statusCode"`
}

// Mirror sends a copy of some requests to another backend, and ignores its responses.
type Mirror struct {
	Backend Backend `json:"backend"`
	// PerMillion is the share of the requests that is copied.
	PerMillion uint32 `json:"perMillion"`
}

// CORS is the filter of that name in an HTTPRoute.
type CORS struct {
	AllowOrigins     []string `json:"allowOrigins,omitempty"`
	AllowMethods     []string `json:"allowMethods,omitempty"`
	AllowHeaders     []string `json:"allowHeaders,omitempty"`
	ExposeHeaders    []string `json:"exposeHeaders,omitempty"`
	AllowCredentials bool     `json:"allowCredentials,omitempty"`
	MaxAgeSeconds    int32    `json:"maxAgeSeconds,omitempty"`
}

// Grant is the stored form of a ReferenceGrant. It lets routes of other namespaces use services of
// its own namespace as backends, and Gateways its certificates.
type Grant struct {
	From []GrantFrom `json:"from"`
	To   []GrantTo   `json:"to"`
}

// GrantFrom names the routes that a grant admits.
type GrantFrom struct {
	Kind      Kind   `json:"kind"`
	Namespace string `json:"namespace"`
}

// GrantTo names the backends that a grant opens. An empty name opens all of the namespace.
type GrantTo struct {
	Import bool   `json:"import,omitempty"`
	Name   string `json:"name,omitempty"`
	// Kind is empty for a service, and otherwise [Secret] or [ConfigMap].
	Kind Kind `json:"kind,omitempty"`
}
