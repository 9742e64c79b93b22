// Package routespb is the gRPC service that explains what routes and policies do to a request.
package routespb

import (
	"strings"
)

// The values of [ExplainResponse.Outcome].
const (
	OutcomeNoRoute   = "no-route"
	OutcomeForward   = "forward"
	OutcomeRedirect  = "redirect"
	OutcomeNoMatch   = "no-match"
	OutcomeNoBackend = "no-backend"
	// OutcomeFailure means that a gateway's rule or its edge policy is invalid.
	OutcomeFailure = "failure"
	// OutcomeAmbiguous means that a gateway refuses a semicolon in the path, or the spelling of the URL.
	OutcomeAmbiguous = "ambiguous-path"
)

// The values of [Access.Decision].
const (
	Allowed = "allowed"
	Denied  = "denied"
	Unknown = "unknown"
	// NotEnforced means that the policies deny the request, but none of the servers uses xDS.
	NotEnforced = "not-enforced"
)

// The values of [ExplainCallResponse.Match].
const (
	MatchService    = "service"
	MatchClusterset = "clusterset"
	MatchPod        = "pod"
	MatchCluster    = "cluster"
	MatchOutside    = "outside"
	// MatchEndpoint is the address of an endpoint that a machine calls directly.
	MatchEndpoint = "endpoint"
)

// MachinePrefix and NAMESPACE/ACCOUNT stand in [ExplainCallRequest.Pod] for a machine with that identity. An older replica
// refuses that name, whereas it would ignore a new field.
const MachinePrefix = "machine:"

// The values of [ExplainCallResponse.Protocol].
const (
	ProtocolHTTP = "http"
	ProtocolTCP  = "tcp"
)

// The values of [ExplainCallResponse.Mtls].
const (
	MTLSYes    = "yes"
	MTLSNo     = "no"
	MTLSPartly = "partly"
)

// Ref returns how messages refer to the object, such as "httproute/shop/checkout in cluster west-1".
func (s *Source) Ref() string {
	ref := strings.ToLower(s.GetKind()) + "/" + strings.TrimPrefix(s.GetNamespace()+"/"+s.GetName(), "/")
	if s.GetCluster() != "" {
		ref += " in cluster " + s.GetCluster()
	}
	return ref
}
