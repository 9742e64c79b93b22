package cause

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/xds/ir"
)

// Ending is what an Envoy knows about the end of a request, or of a connection that it could not establish.
type Ending struct {
	// Class is the first digit of the status. It is empty without a response.
	Class string
	// GRPCStatus is the number of the status of a gRPC or gRPC-Web call.
	GRPCStatus string
	// Flags are Envoy's response flags, with commas between them.
	Flags string
	// Reason is a word of [ir.Reasons]. A response that began well has none.
	Reason string
	// Mark is the value of [ir.CauseHeader], or the mark of a request that Envoy has stopped repeating; see [ir.GotNothing].
	Mark string
	// Connected is true if the request was sent to an endpoint.
	Connected bool
	// WaitedLong says that the caller has waited for at least its [Patience].
	WaitedLong bool
	// EdgeLimits is true if the route has rate limits of an EdgePolicy.
	EdgeLimits bool
	External   bool
	// OwnAnswer is true if an ingress gateway has found no backend to send the request to.
	OwnAnswer bool
	// AtGateway is true for an ingress gateway. The mistakes of its visitors are routine.
	AtGateway bool
	// Expired is true for a gRPC call whose response had begun, and that had no status but CANCELLED at its deadline; see [ir.HasExpired].
	Expired bool
}

// Patience returns after how long a caller that leaves without an answer has been failed by the server. The deadlines of programs
// begin at a second. The visitors of a gateway also leave because they have changed their mind.
func Patience(caller string) time.Duration {
	if strings.HasSuffix(caller, ingress.Account("")) {
		return 5 * time.Second
	}
	return 900 * time.Millisecond
}

func (e *Ending) hasFlag(flags ...string) bool {
	for flag := range strings.SplitSeq(e.Flags, ",") {
		if slices.Contains(flags, flag) {
			return true
		}
	}
	return false
}

// Code returns the gRPC status, or false if there is none. Envoy reports UNKNOWN for a stream that its caller has ended
// before the status.
func (e *Ending) Code() (codes.Code, bool) {
	if e.GRPCStatus == "" {
		return codes.OK, false
	}
	number, err := strconv.ParseUint(e.GRPCStatus, 10, 32)
	switch {
	case codes.Code(number) == codes.Unknown && e.hasFlag("DC", "DR"):
		return codes.OK, false
	case err != nil:
		return codes.Unknown, true
	}
	return codes.Code(number), true
}

// Cause returns why the request did not get an ordinary answer, or "".
func (e *Ending) Cause() signals.Cause {
	code, _ := e.Code()
	switch {
	case e.Class == "1":
		return ""
	case e.hasFlag("UAEX"):
		return e.ofAuthServer()
	case e.Class == "" && e.OwnAnswer:
		return signals.CallerLeft
	case e.Class == "":
		return e.withoutResponse()
	case e.Expired && (e.hasFlag("DC", "DR", "UR") || code == codes.Canceled): // the server's timer may expire first
		return signals.DeadlineExceeded
	case e.Class < "4" && code == codes.OK:
		return e.afterSuccess()
	case e.Mark == ir.FixedMark && (e.Reason == ir.DirectReason || e.Reason == ir.ForbiddenReason):
		return e.ofFixedResponse()
	}
	if e.OwnAnswer && !e.hasFlag("NC") { // whatever else Envoy answers there, such as 501, is the fault of the request
		return cmp.Or(e.ofFilter(), signals.NoRoute)
	}
	if own := cmp.Or(e.ofServersEnvoy(), e.ofEarlierAttempts(), e.ofFilter(), e.ofRouter()); own != "" {
		return own
	}
	switch own := e.Reason == ir.OtherReason && !e.AtGateway; {
	case own && e.hasFlag("OM"):
		return signals.CallerProxy
	case own && (e.hasFlag("DPE") || !e.Connected && e.Class < "5"):
		return signals.InvalidRequest
	case e.Class >= "5" && e.Reason == ir.OtherReason:
		return signals.ProxyError
	case e.Class >= "5":
		return signals.ServerError
	case e.Class == "2" && !BlamesCaller(code):
		return signals.GRPCError
	}
	return ""
}

// OfConnection returns why Envoy gave up on a TCP connection.
func (e *Ending) OfConnection() signals.Cause {
	if e.hasFlag("UO", "UH", "NC", "NR", "DF") {
		return e.ofRouter()
	}
	return e.ofConnecting()
}

func (e *Ending) withoutResponse() signals.Cause {
	switch {
	case !e.hasFlag("DC", "DR", "DPE"):
		return cmp.Or(e.ofRouter(), signals.ProxyError)
	case e.hasFlag("DPE") && !e.AtGateway:
		return signals.InvalidRequest
	case !e.WaitedLong:
		return signals.CallerLeft
	case e.Connected:
		return signals.NoAnswer
	case e.hasFlag("DI"):
		return signals.InjectedFault
	}
	return signals.ConnectTimeout
}

// ofAuthServer tells a denial from an outage. A denial can have any status, such as that of a redirect to a login. An answer
// with a mark comes from the Envoy in front of the server, which has not let the gateway ask.
func (e *Ending) ofAuthServer() signals.Cause {
	if e.ofServersEnvoy() == "" && (e.Reason == "" || e.Reason == string(signals.EdgeAuthDenied)) {
		return signals.EdgeAuthDenied
	}
	return signals.AuthUnavailable
}

// ofFixedResponse counts the answer of a policy as an error if that of a server would be one.
func (e *Ending) ofFixedResponse() signals.Cause {
	if code, _ := e.Code(); e.Class >= "5" || e.Class == "2" && !BlamesCaller(code) {
		return signals.FixedResponse
	}
	return ""
}

// afterSuccess returns why a response that began well did not end, or why it was a fallback.
func (e *Ending) afterSuccess() signals.Cause {
	switch {
	case !e.Connected && e.hasFlag("UH", "UO", "UF", "NC"):
		return e.ofRouter()
	case e.Class != "2" || e.GRPCStatus == "0":
		return ""
	case e.hasFlag("UT"):
		return signals.Timeout
	case e.hasFlag("UC", "UR", "UPE"):
		return signals.BrokenResponse
	case e.hasFlag("DC", "DR") && !e.AtGateway:
		return signals.Cancelled
	}
	return ""
}

// ofServersEnvoy reads the mark. A server on the outside has no Envoy of the mesh.
func (e *Ending) ofServersEnvoy() signals.Cause {
	if e.External || !slices.Contains(ir.MarkedCauses, signals.Cause(e.Mark)) {
		return ""
	}
	return signals.Cause(e.Mark)
}

// earlierAttempts reads the mark of a request that the caller's Envoy would not send again. Both results are empty for any other.
func (e *Ending) earlierAttempts() (got, version string) {
	got, version, _ = strings.Cut(e.Mark, "-")
	if !strings.HasPrefix(version, "HTTP/") {
		return "", ""
	}
	return got, version
}

func (e *Ending) ofEarlierAttempts() signals.Cause {
	switch got, _ := e.earlierAttempts(); got {
	case ir.GotNothing, ir.GotReset:
		return signals.Reset
	case ir.GotInvalid:
		return signals.ProtocolError
	}
	return ""
}

// ofFilter returns why the caller's Envoy has answered without trying to reach an endpoint.
func (e *Ending) ofFilter() signals.Cause {
	code, _ := e.Code()
	blamesCaller := e.Class == "4" || e.Class == "2" && (BlamesCaller(code) || code == codes.Unimplemented)
	switch {
	case e.hasFlag("FI"):
		return signals.InjectedFault
	case e.hasFlag("RL") && e.EdgeLimits:
		return signals.EdgeRateLimited
	case e.hasFlag("RL"):
		return signals.RateLimited
	case e.hasFlag("RLSE"):
		return signals.LimitUnavailable
	case e.Reason == ir.TokenReason, e.Reason == ir.ScriptReason && blamesCaller:
		return signals.EdgeUnauthenticated
	case e.Reason == ir.RBACReason:
		return signals.EdgeDenied
	case slices.Contains([]signals.Cause{signals.KeysUnavailable, signals.ProcessorFailed, signals.ProcessorTimeout}, signals.Cause(e.Reason)):
		return signals.Cause(e.Reason)
	case e.Reason == ir.ScriptReason:
		return signals.ProxyError
	case e.Reason == ir.ForbiddenReason, e.Reason == ir.DirectReason && code == codes.PermissionDenied:
		if e.External {
			return signals.EgressDenied
		}
		return signals.Denied
	case (e.Reason == ir.DirectReason || e.hasFlag("NR")) && blamesCaller:
		return signals.NoRoute
	case e.Reason == ir.DirectReason:
		return signals.MissingBackend
	}
	return ""
}

// ofRouter returns why the caller's Envoy got no complete answer from an endpoint.
func (e *Ending) ofRouter() signals.Cause {
	switch {
	case e.Reason == ir.ServerReason:
		return ""
	case e.hasFlag("DF"), e.hasFlag("UH") && e.External: // its endpoints are the addresses of its name
		return signals.UnresolvedName
	case e.hasFlag("UH"):
		return signals.NoEndpoint
	case e.hasFlag("NC", "NR"):
		return signals.MissingBackend
	case e.hasFlag("UO"):
		return signals.CircuitBreaker
	case e.hasFlag("UT", "UMSDR", "SI") && e.Class != "4", e.Reason == string(signals.Timeout):
		return signals.Timeout
	case e.hasFlag("UF"):
		return e.ofConnecting()
	case e.hasFlag("UPE"):
		return signals.ProtocolError
	case !e.hasFlag("UC", "UR", "LR"):
		return ""
	case e.Reason == string(signals.TLSCallerRejected): // in TLS 1.3 that follows the handshake
		return signals.TLSCallerRejected
	case e.Reason == string(signals.BrokenResponse), e.Reason == "" && e.Class == "2":
		return signals.BrokenResponse
	}
	return signals.Reset
}

func (e *Ending) ofConnecting() signals.Cause {
	if c := signals.Cause(e.Reason); c.Meaning() != "" && c.IsError() {
		return c
	}
	if e.Reason == "" { // Envoy has named no reason
		return signals.ConnectFailed
	}
	return signals.Closed // during the handshake, which leaves no text
}

// MayBeDenial reports whether a call that ended with a cause looks like that of a caller without any access. Servers close its
// connections, and proxyless ones answer it with PERMISSION_DENIED.
func (e *Ending) MayBeDenial(c signals.Cause) bool {
	code, _ := e.Code()
	closed := c == signals.Reset || c == signals.Closed || c == signals.TLSCallerRejected
	return !e.External && (closed || c == "" && code == codes.PermissionDenied)
}

// Guard returns the key of [ir.GuardsMetadataKey] that has the policies behind a gateway's answer, or "".
func (e *Ending) Guard(c signals.Cause) string {
	switch {
	case c == signals.EdgeRateLimited:
		return ir.LimitGuard
	case c == signals.EdgeAuthDenied, c == signals.AuthUnavailable:
		return ir.CheckGuard
	case c == signals.ProcessorFailed, c == signals.ProcessorTimeout:
		return ir.ProcessorGuard
	case c == signals.EdgeDenied:
		return ir.RuleGuard
	case c != signals.EdgeUnauthenticated:
		return ""
	case e.Reason == ir.ScriptReason:
		return ir.KeyGuard
	}
	return ir.TokenGuard
}
