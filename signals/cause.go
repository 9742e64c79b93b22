package signals

import "maps"

// Cause says why a request or a connection did not get an ordinary answer. It is empty for one that did, and for the
// failures of a client that reports no causes. The words are values of metrics, so none may change.
type Cause string

// The causes of errors.
const (
	ServerError       Cause = "server-error"
	GRPCError         Cause = "grpc-error"
	ErrorStatus       Cause = "error-status"
	ProgramDown       Cause = "program-down"
	ConnectionRefused Cause = "connection-refused"
	ConnectTimeout    Cause = "connect-timeout"
	ConnectFailed     Cause = "connect-failed"
	TLSExpired        Cause = "tls-expired"
	TLSUntrusted      Cause = "tls-untrusted"
	TLSWrongName      Cause = "tls-wrong-name"
	TLSCallerRejected Cause = "tls-caller-rejected"
	TLSFailed         Cause = "tls-failed"
	Reset             Cause = "reset"
	Closed            Cause = "closed"
	BrokenResponse    Cause = "broken-response"
	Timeout           Cause = "timeout"
	NoAnswer          Cause = "no-answer"
	DeadlineExceeded  Cause = "deadline-exceeded"
	CircuitBreaker    Cause = "circuit-breaker"
	NoEndpoint        Cause = "no-endpoint"
	MissingBackend    Cause = "missing-backend"
	InjectedFault     Cause = "injected-fault"
	FixedResponse     Cause = "fixed-response"
	UnresolvedName    Cause = "unresolved-name"
	ProtocolError     Cause = "protocol-error"
	KeysUnavailable   Cause = "jwks-unavailable"
	AuthUnavailable   Cause = "auth-unavailable"
	ProcessorFailed   Cause = "processor-failed"
	ProcessorTimeout  Cause = "processor-timeout"
	LimitUnavailable  Cause = "limiter-unavailable"
	ProxyError        Cause = "proxy-error"
)

// The causes of errors on the caller's side. Their traffic has the kind [CallerFault].
const (
	UnknownName    Cause = "unknown-name"
	UnknownPort    Cause = "unknown-port"
	InvalidRequest Cause = "invalid-request"
	WrongProtocol  Cause = "wrong-protocol"
	CallerProxy    Cause = "caller-proxy"
)

// The causes for which the mesh refuses traffic. Those that begin with "edge" are a gateway's answers to its visitors.
const (
	Denied              Cause = "denied"
	RateLimited         Cause = "rate-limited"
	EgressDenied        Cause = "egress-denied"
	EdgeUnauthenticated Cause = "edge-unauthenticated"
	EdgeDenied          Cause = "edge-denied"
	EdgeAuthDenied      Cause = "edge-auth-denied"
	EdgeRateLimited     Cause = "edge-rate-limited"
	// PlaintextRefused is the only cause that a server counts. The Caller of its key is therefore the server.
	PlaintextRefused Cause = "plaintext-refused"
)

// The causes that are neither errors nor refusals.
const (
	CallerLeft  Cause = "caller-left"
	NoRoute     Cause = "no-route"
	Cancelled   Cause = "cancelled"
	NobodySpoke Cause = "nobody-spoke"
)

// UnknownNames is the service of the caller's namespace under which the calls to names that do not exist count. The name is in
// the Rule of their key.
const UnknownNames = "unknown-names"

// Outside is the name under which the connections that an egress policy denies count, as those to an external service of the
// caller's namespace. No real one can be told from their address.
const Outside = "outside-addresses"

// MaxRuleBytes limits the Rule and the Route of a [Key].
const MaxRuleBytes = 400

var meanings = map[Cause]string{
	ServerError:       "the server answered with a 5xx status",
	GRPCError:         "the server answered with a gRPC error",
	ErrorStatus:       "the server answered with a status that the service's objective counts as an error",
	ProgramDown:       "the server's Envoy answered 503, because it cannot connect to its program",
	ConnectionRefused: "the connection was refused",
	ConnectTimeout:    "the attempt to connect timed out",
	ConnectFailed:     "the endpoint is unreachable",
	TLSExpired:        "the TLS handshake failed, because the server's certificate has expired or is not valid yet",
	TLSUntrusted:      "the TLS handshake failed, because the server's certificate is not trusted",
	TLSWrongName:      "the TLS handshake failed, because the server's certificate has the wrong name",
	TLSCallerRejected: "the TLS handshake failed, because the server rejected the caller's certificate",
	TLSFailed:         "the TLS handshake failed",
	Reset:             "the server reset or closed the connection before it answered",
	Closed:            "the server accepted the connection and closed it without sending a byte",
	BrokenResponse:    "the response broke off",
	Timeout:           "the timeout of a route or a policy expired",
	NoAnswer:          "the server had not answered when the caller gave up",
	DeadlineExceeded:  "the caller's deadline expired before the response had ended",
	CircuitBreaker:    "the circuit breaker overflowed",
	NoEndpoint:        "there is no healthy endpoint",
	MissingBackend:    "the route's backend is missing or invalid",
	InjectedFault:     "a policy injected a fault",
	FixedResponse:     "a policy answers with a fixed error",
	UnresolvedName:    "the host name does not resolve",
	ProtocolError:     "the server's answer violated the protocol",
	KeysUnavailable:   "the gateway cannot fetch the keys that verify JWTs",
	AuthUnavailable:   "the gateway got no decision from its authorization server",
	ProcessorFailed:   "the gateway's external processor is unreachable, or has failed",
	ProcessorTimeout:  "the gateway's external processor has not answered within its timeout",
	LimitUnavailable:  "no replica answered for a regional rate limit that fails closed",
	ProxyError:        "Envoy ended the request for another reason",

	UnknownName:    "the caller asked for a name that leads to no service",
	UnknownPort:    "the caller asked for a port that the service does not have",
	InvalidRequest: "the caller's own Envoy rejected what it sent, such as TLS or another protocol on a port that declares HTTP",
	WrongProtocol:  "the caller used a version of HTTP that the port does not declare, and got no valid answer",
	CallerProxy:    "the caller's own Envoy was paused or overloaded",

	Denied:              "denied by an access policy",
	RateLimited:         "over a rate limit",
	EgressDenied:        "denied by an egress policy",
	EdgeUnauthenticated: "refused by the gateway for lack of a valid JWT or API key",
	EdgeDenied:          "denied by the gateway for the visitor's address or claims",
	EdgeAuthDenied:      "denied, or sent to a login, by the gateway's authorization server",
	EdgeRateLimited:     "over a rate limit of the gateway",
	PlaintextRefused:    "refused because the port requires mTLS and the caller uses plaintext, or its own TLS",

	CallerLeft:  "the caller left before the answer",
	NoRoute:     "no route matches the request",
	Cancelled:   "the caller left before the end of the response, as it must if that is an endless stream",
	NobodySpoke: "the connection waited and ended without a byte from either side",
}

// Meaning explains a cause in a few words. It is empty for an unknown one.
func (c Cause) Meaning() string { return meanings[c] }

// Meanings returns the [Cause.Meaning] of every cause.
func Meanings() map[Cause]string { return maps.Clone(meanings) }

// IsRefusal reports whether the mesh has refused the traffic on purpose. That is not an error.
func (c Cause) IsRefusal() bool {
	return c == Denied || c == RateLimited || c == EgressDenied || c == PlaintextRefused || c.IsAtEdge()
}

// IsAtEdge reports whether a gateway has refused a visitor.
func (c Cause) IsAtEdge() bool {
	return c == EdgeUnauthenticated || c == EdgeDenied || c == EdgeAuthDenied || c == EdgeRateLimited
}

// IsError reports whether the traffic counts among the errors.
func (c Cause) IsError() bool {
	return c != "" && c != CallerLeft && c != NoRoute && !c.IsUnfinished() && !c.IsRefusal()
}

// IsUnfinished reports whether only the caller knows if it got what it wanted.
func (c Cause) IsUnfinished() bool { return c == Cancelled || c == NobodySpoke }

// IsCallerFault reports whether the error says nothing about the servers.
func (c Cause) IsCallerFault() bool {
	return c == UnknownName || c == UnknownPort || c == InvalidRequest || c == WrongProtocol || c == CallerProxy
}
