package traffic

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/internal/lazyregexp"
	"github.com/federator/federator/internal/lists"
)

// ExternalAuth asks a server whether each request may pass. It has the fields of the Gateway API's filter of that name.
type ExternalAuth struct {
	// Protocol is HTTP, or GRPC for Envoy's ext_authz protocol.
	// +kubebuilder:validation:Enum=HTTP;GRPC
	Protocol string `json:"protocol"`
	// BackendRef is the server. One in another namespace requires a ReferenceGrant there.
	BackendRef AuthServer `json:"backendRef"`
	// HTTP has the settings of that protocol. Only status 200 allows a request, and after another 2xx the client gets 503.
	HTTP *HTTPAuth `json:"http,omitempty"`
	// GRPC has the settings of that protocol.
	GRPC *GRPCAuth `json:"grpc,omitempty"`
	// ForwardBody sends the body of the request to the server too. The gateway waits for its end, so a gRPC stream hangs.
	ForwardBody *ForwardBody `json:"forwardBody,omitempty"`
	// Timeout limits the check with its retries, from 10ms to 1m. The default is 5s.
	Timeout *Duration `json:"timeout,omitempty"`
	// DryRun asks the server and counts its decisions, but lets every request pass.
	DryRun bool `json:"dryRun,omitempty"`
	// BeforeJWT asks the server before tokens and API keys are verified, so that it can start a login and supply the token.
	BeforeJWT bool `json:"beforeJWT,omitempty" protocol:"19"`
}

// AuthServer names a Service or a ServiceImport.
type AuthServer struct {
	// Group is the API group of the kind. It can be left out.
	// +kubebuilder:validation:MaxLength=253
	Group string `json:"group,omitempty"`
	// Kind is Service or ServiceImport. The default is Service.
	// +kubebuilder:validation:MaxLength=63
	Kind string `json:"kind,omitempty"`
	// Name is the name of the service.
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// Namespace is the namespace of the service. The default is that of the policy.
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace,omitempty"`
	// Port is required unless the service has exactly one TCP port.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port uint32 `json:"port,omitempty"`
}

// HTTPAuth describes the check of an HTTP server.
type HTTPAuth struct {
	// Path comes before the path of the request in the check.
	// +kubebuilder:validation:MaxLength=1024
	Path string `json:"path,omitempty"`
	// FixedPath replaces the path and the query of the request in the check. It may have a query of its own.
	// +kubebuilder:validation:MaxLength=1024
	FixedPath string `json:"fixedPath,omitempty"`
	// AllowedHeaders are the client's headers that the server gets beside Host and Authorization. List Cookie for sessions.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=256
	AllowedHeaders []string `json:"allowedHeaders,omitempty"`
	// AllowedResponseHeaders are the server's headers that the backend gets. The client's own headers of these names are
	// removed. Write [] if the backend needs none; a missing list means the same, but gets a warning.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=256
	AllowedResponseHeaders []string `json:"allowedResponseHeaders,omitzero"`
	// OverrideHeaders are further headers of the server that the backend gets. If the server omits one, the backend gets the
	// client's. List only credentials that the backend verifies, such as Authorization.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=256
	OverrideHeaders []string `json:"overrideHeaders,omitempty" protocol:"19"`
}

// GRPCAuth describes the check of a gRPC server.
type GRPCAuth struct {
	// AllowedHeaders are the client's headers that the server gets. The default is all.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=256
	AllowedHeaders []string `json:"allowedHeaders,omitempty"`
}

// ForwardBody limits the body that the server gets.
type ForwardBody struct {
	// MaxSize is the largest body, in bytes. A larger one gets status 413. With 0, the server gets no body.
	// +kubebuilder:validation:Maximum=65535
	MaxSize uint32 `json:"maxSize,omitempty"`
}

// The protocols of [ExternalAuth].
const AuthOverHTTP, AuthOverGRPC = "HTTP", "GRPC"

// ReservedAuthHeaders is a regular expression for the headers that no authorization server may set. They describe its
// own response, or belong to the gateway. With the server's Content-Length, for example, a backend would take the body
// of a request for the next request.
const ReservedAuthHeaders = `host|connection|keep-alive|te|trailer|transfer-encoding|upgrade|expect|content-.*|` +
	`authority|http2-settings|proxy-(?:connection|authenticate|authorization)|` +
	`x-envoy-.*|x-federator-.*|x-forwarded-(?:for|proto|client-cert)|x-verified-(?:consumer|tier)`

const (
	maxAuthHeaders = 64
	invalidStatus  = 1
	// defaultAuthTimeout leaves time for a failed connection, and for a second attempt in a distant region.
	defaultAuthTimeout  = 5 * time.Second
	shortestAuthTimeout = 10 * time.Millisecond
	longestAuthTimeout  = time.Minute

	importGroup = "multicluster.x-k8s.io"
	importKind  = "ServiceImport"
)

var (
	reservedAuthHeader = lazyregexp.New(`^(?i:` + ReservedAuthHeaders + `)$`)
	authRequestHeader  = lazyregexp.New(`^[A-Za-z][-\w]{0,255}$`)
	authResponseHeader = lazyregexp.New(`^[A-Za-z][-A-Za-z0-9]{0,255}$`)
	authQuery          = lazyregexp.New(`^([-\w/.~!$&'()*+,;=:@?]|%[0-9a-fA-F]{2})*$`)
)

// Backend returns the server of an object in a namespace.
func (s AuthServer) Backend(namespace string) Backend {
	return Backend{Service: Name{cmp.Or(s.Namespace, namespace), s.Name}, Import: s.Kind == importKind, Port: uint16(s.Port)}
}

// Limit returns the timeout, or its default.
func (a *ExternalAuth) Limit() time.Duration {
	if a.Timeout == nil {
		return defaultAuthTimeout
	}
	return time.Duration(*a.Timeout)
}

// RequestHeaders returns the allowed headers of either protocol, in lower case.
func (a *ExternalAuth) RequestHeaders() []string {
	return lowered(slices.Concat(cmp.Or(a.HTTP, &HTTPAuth{}).AllowedHeaders, cmp.Or(a.GRPC, &GRPCAuth{}).AllowedHeaders))
}

// ResponseHeaders returns the headers that only the server may set, in lower case.
func (a *ExternalAuth) ResponseHeaders() []string {
	return lowered(cmp.Or(a.HTTP, &HTTPAuth{}).AllowedResponseHeaders)
}

// OverrideHeaders returns the headers that the server may replace, in lower case.
func (a *ExternalAuth) OverrideHeaders() []string {
	return lowered(cmp.Or(a.HTTP, &HTTPAuth{}).OverrideHeaders)
}

// ForwardsBody reports whether the check waits for the end of the request.
func (a *ExternalAuth) ForwardsBody() bool { return a.ForwardBody != nil && a.ForwardBody.MaxSize > 0 }

func lowered(names []string) (all []string) {
	all = lists.Map(names, strings.ToLower)
	slices.Sort(all)
	return slices.Compact(all)
}

// Validate returns everything that is wrong with the settings, whose field is at.
func (a *ExternalAuth) Validate(at string) []error {
	var c routeChecker
	switch {
	case a.Protocol != AuthOverHTTP && a.Protocol != AuthOverGRPC:
		c.add(at+".protocol", "expected HTTP or GRPC, found %.100q", a.Protocol)
	case a.HTTP != nil && a.Protocol != AuthOverHTTP:
		c.add(at+".http", "requires protocol: HTTP")
	case a.GRPC != nil && a.Protocol != AuthOverGRPC:
		c.add(at+".grpc", "requires protocol: GRPC")
	}
	c.authServer(at+".backendRef", a.BackendRef)
	if a.HTTP != nil {
		c.httpAuth(at+".http", a.HTTP)
	}
	if a.GRPC != nil {
		c.authHeaders(at+".grpc.allowedHeaders", a.GRPC.AllowedHeaders)
	}
	if a.ForwardBody != nil {
		c.number(at+".forwardBody.maxSize", &a.ForwardBody.MaxSize, 0, math.MaxUint16)
	}
	if limit := a.Limit(); limit < shortestAuthTimeout || limit > longestAuthTimeout {
		c.add(at+".timeout", "expected a duration from 10ms to 1m, found %s", limit)
	}
	return c.policyErrors
}

// Warnings describes valid settings whose meaning has changed. Their field is at.
func (a *ExternalAuth) Warnings(at string) []error {
	if a == nil || a.Protocol != AuthOverHTTP || a.HTTP != nil && (a.HTTP.AllowedResponseHeaders != nil || a.HTTP.OverrideHeaders != nil) {
		return nil
	}
	return []error{FieldErrorf(at, "without http.allowedResponseHeaders, the backend gets no header of the server (federator 0.5.0 "+
		"copied all), and a client can send any itself; list the headers that the backend trusts, or write [] if it needs none")}
}

func (c *routeChecker) authServer(at string, s AuthServer) {
	isService := (s.Kind == "" || s.Kind == "Service") && (s.Group == "" || s.Group == "core")
	isImport := s.Kind == importKind && (s.Group == "" || s.Group == importGroup)
	if !isService && !isImport {
		c.add(at+".kind", `expected a Service of group "" or a ServiceImport of group %s, found kind %.100q of group %.100q`,
			importGroup, s.Kind, s.Group)
	}
	c.service(at, s.Backend("default").Service)
	c.number(at+".port", &s.Port, 0, math.MaxUint16)
}

func (c *routeChecker) httpAuth(at string, h *HTTPAuth) {
	if h.Path != "" {
		c.path(at+".path", h.Path)
	}
	if h.FixedPath != "" && c.length(at+".fixedPath", h.FixedPath, maxRoutePath) {
		path, query, _ := strings.Cut(h.FixedPath, "?")
		c.path(at+".fixedPath", path)
		c.text(at+".fixedPath", query, authQuery, "a query with special characters percent-encoded")
	}
	if h.Path != "" && h.FixedPath != "" {
		c.add(at, "expected path or fixedPath, found both")
	}
	c.authHeaders(at+".allowedHeaders", h.AllowedHeaders)
	c.authResponseHeaders(at+".allowedResponseHeaders", h.AllowedResponseHeaders)
	c.authResponseHeaders(at+".overrideHeaders", h.OverrideHeaders)
	allowed := lowered(h.AllowedResponseHeaders)
	if slices.ContainsFunc(lowered(h.OverrideHeaders), func(name string) bool { return slices.Contains(allowed, name) }) {
		c.add(at+".overrideHeaders", "a header is also in allowedResponseHeaders; remove it from one of the lists")
	}
}

func (c *routeChecker) authResponseHeaders(at string, names []string) {
	if !c.count(at, len(names), 0, maxAuthHeaders) {
		return
	}
	for i, name := range names {
		field := indexed(at, i)
		c.text(field, name, authResponseHeader, "the name of a header, of letters, digits and hyphens")
		if reservedAuthHeader.MatchString(name) {
			c.add(field, "HTTP or the gateway itself uses the header %.100s; remove it from the list", name)
		}
	}
}

func (c *routeChecker) authHeaders(at string, names []string) {
	if c.count(at, len(names), 0, maxAuthHeaders) {
		for i, name := range names {
			c.text(indexed(at, i), name, authRequestHeader, "the name of a header")
		}
	}
}

// SetExternalAuth gives the rule that filter, together with its [RouteRule.Barrier].
func (r *RouteRule) SetExternalAuth(a *ExternalAuth) {
	r.ExternalAuth = a
	r.Barrier = &Barrier{Codes: []uint32{invalidStatus}, Reasons: []string{"ExternalAuth requires a later release of federator"}}
}

// Barrier makes a stored rule invalid for release 0.4.0, whose gateways then answer its requests with status 500.
//
// That release skips the fields that it does not know, and would serve the rule without its filter. It also matches the
// names of fields in any case, so it takes a barrier for the retry of a rule.
type Barrier struct {
	// Codes make that retry invalid. Reasons appear in the route's status there, but its gateways do not read them.
	Codes   []uint32 `json:"codes"`
	Reasons []string `json:"grpcCodes"`
}

func (c *routeChecker) externalAuth(at string, rule *RouteRule) {
	switch {
	case rule.ExternalAuth == nil && rule.Barrier == nil:
	case rule.ExternalAuth == nil || rule.Barrier == nil || !slices.Contains(rule.Barrier.Codes, invalidStatus):
		c.add(at, "the stored form of the filter is incomplete; apply the route again")
	case c.kind != HTTPRoute || !c.onlyForGateways:
		c.add(at, "requires an HTTPRoute whose parents are all Gateways")
	default:
		c.policyErrors = append(c.policyErrors, rule.ExternalAuth.Validate(at)...)
	}
}
