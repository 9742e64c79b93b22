package ir

import (
	"strings"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/signals"
)

// This file has the names on which Envoy's filters and package cause agree.

// CauseHeader has one of the [MarkedCauses] if the server's Envoy has answered in place of its program.
const CauseHeader = "x-federator-cause"

// FixedMark is the value of [CauseHeader] with which a route marks the fixed response of a policy.
const FixedMark = "fixed"

// MarkedCauses are the values of [CauseHeader] that a server's Envoy sets.
var MarkedCauses = []signals.Cause{
	signals.Denied, signals.RateLimited, signals.LimitUnavailable, signals.ProgramDown, signals.Reset, signals.ProtocolError,
}

// When the caller's Envoy stops repeating a request, it sets a mark such as "reset-HTTP/2". The first part is one of these words,
// and says what came back from the server. The second is the caller's version of HTTP.
const (
	// GotNothing means that the connection ended. In HTTP/2, Envoy cannot tell that from an answer in another protocol.
	GotNothing = "nothing"
	GotReset   = "reset"
	GotInvalid = "invalid"
)

// A series of requests that may have failed has further items among its response flags, each NAME=VALUE.
// The keys of [GuardsMetadataKey] are items too. Failed connections have their flags behind the version of TLS.
const (
	MarkItem = "mark"
	// WebStatusItem is the header grpc-status. Envoy has no gRPC status for gRPC-Web.
	WebStatusItem = "web"
	// StatusItem is the whole HTTP status.
	StatusItem = "status"
)

// ReasonTag is the second tag of such a series, whose value is a word of [Reasons]. No name in the first one has capitals.
const ReasonTag = "WHY"

// Some series of [FailedConnections] have a fourth field, which is one of these.
const (
	// ClosedField is for connections that [OpenedConnections] has too.
	ClosedField = "closed"
	// PlaintextField is counted by a server. Its target is the address that was dialed.
	PlaintextField = "plaintext"
)

// RefusedPrefix starts the target of [PlaintextField], because the bootstrap sends only those that begin like a name.
const RefusedPrefix = "refused/"

// EgressPrefix starts an [EgressTarget].
const EgressPrefix = "egress/"

// EgressTarget returns the target of the connections that the egress policies of a namespace deny. It has the rule.
func EgressTarget(namespace string, policies []string) string {
	origins := lists.Map(policies, func(name string) string { return sidecar.EgressPolicyRef(namespace, name) })
	return EgressPrefix + brief.Clip("no exception in "+strings.Join(origins, " or "), 256, "...")
}

// The words of [ReasonTag] that are not causes.
const (
	ServerReason    = "server"
	TokenReason     = "jwt"
	ScriptReason    = "script"
	RBACReason      = "rbac"
	ForbiddenReason = "forbidden"
	DirectReason    = "direct"
	OtherReason     = "other"
	ResetReason     = "reset"
	NoBytesReason   = "silent"
)

// ReasonFormat is the text to which [Reasons] apply. It can quote a request or a certificate, so no series may have it.
const ReasonFormat = "%RESPONSE_CODE% %RESPONSE_CODE_DETAILS% %UPSTREAM_TRANSPORT_FAILURE_REASON%"

// Reason gives a word to the texts of Envoy that contain a part.
type Reason struct{ Part, Word string }

// Reasons are in the order of precedence. Any other text is [OtherReason].
var Reasons = append([]Reason{
	{" via_upstream", ServerReason},
	{"{Jwks_remote_fetch", string(signals.KeysUnavailable)},
	{" jwt_authn_access_denied", TokenReason},
	{" lua_response", ScriptReason},
	{" rbac_access_denied", RBACReason},
	{"403 direct_response", ForbiddenReason},
	{" direct_response", DirectReason},
	{" max_duration_timeout", string(signals.Timeout)}, // which has no flag
	{" upstream_reset_after", string(signals.BrokenResponse)},
}, ConnectionReasons...)

// GatewayReasons are the [Reasons] of an ingress gateway.
var GatewayReasons = append([]Reason{
	{" ext_authz_denied", string(signals.EdgeAuthDenied)},
	{" ext_proc_error_per-message_timeout", string(signals.ProcessorTimeout)},
	{" ext_proc_error", string(signals.ProcessorFailed)},
	// Envoy names an invalid answer of a processor only by what is wrong with it.
	{" spurious_message", string(signals.ProcessorFailed)},
	{" unhandled_message", string(signals.ProcessorFailed)},
	{" header_mutation_", string(signals.ProcessorFailed)},
}, Reasons...)

// ConnectionReasons are those of the [Reasons] that a TCP proxy can have.
var ConnectionReasons = []Reason{
	{"certificate_has_expired", string(signals.TLSExpired)},
	{"not_yet_valid", string(signals.TLSExpired)},
	{"verify_cert_failed:_SAN", string(signals.TLSWrongName)},
	{"CERTIFICATE_VERIFY_FAILED", string(signals.TLSUntrusted)},
	{"_ALERT_CERTIFICATE", string(signals.TLSCallerRejected)},
	{"_ALERT_UNKNOWN_CA", string(signals.TLSCallerRejected)},
	{"SSL_routines", string(signals.TLSFailed)},
	{"Connection_refused", string(signals.ConnectionRefused)},
	{"{connection_timeout", string(signals.ConnectTimeout)},
	{"connect_error", string(signals.ConnectFailed)},
	{"TLS_error", string(signals.Closed)}, // of the operating system, during the handshake
}

// NoBytesFormat is the text to which [NoBytesReasons] apply, at the end of a TCP connection.
const NoBytesFormat = "<%BYTES_SENT% %RESPONSE_FLAGS% %DOWNSTREAM_DETECTED_CLOSE_TYPE% %DOWNSTREAM_LOCAL_CLOSE_REASON%>"

// NoBytesReasons select the connections of [ClosedField]: no byte came back, and neither the client nor Envoy has aborted them.
var NoBytesReasons = []Reason{{"<0 UR ", ResetReason}, {"<0 - Normal >", NoBytesReason}}

// RetriedNoBytesReasons are the [NoBytesReasons] of a connection that needed several attempts. It keeps the flag UF of those that failed.
var RetriedNoBytesReasons = []Reason{{"<0 UF,UR ", ResetReason}, {"<0 UF Normal >", NoBytesReason}}

// ReasonOf returns the word for a text in the [ReasonFormat].
func ReasonOf(text string) string {
	for _, r := range GatewayReasons {
		if strings.Contains(text, r.Part) {
			return r.Word
		}
	}
	return OtherReason
}
