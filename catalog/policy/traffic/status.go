package traffic

// Reason is the reason of a status condition. The values that the Gateway API defines are spelled
// as it does.
type Reason string

// The reasons for which an object is or is not accepted.
const (
	Accepted Reason = "Accepted"
	// UnsupportedValue means that the object is invalid.
	UnsupportedValue Reason = "UnsupportedValue"
	// NoMatchingParent means that the parent is not exported, or lacks the port.
	NoMatchingParent Reason = "NoMatchingParent"
	// TargetNotFound means that a policy's service is not exported, or its route is not accepted.
	TargetNotFound Reason = "TargetNotFound"
	// NotAllowed means that the object's cluster may not govern the service.
	NotAllowed Reason = "NotAllowed"
	// Conflicted means that another object takes precedence.
	Conflicted Reason = "Conflicted"
)

// The reasons for which the backends of a route are or are not resolved.
const (
	ResolvedRefs    Reason = "ResolvedRefs"
	BackendNotFound Reason = "BackendNotFound"
	RefNotPermitted Reason = "RefNotPermitted"
	InvalidKind     Reason = "InvalidKind"
)

// Condition is one verdict on an object.
type Condition struct {
	Reason  Reason `json:"reason"`
	Message string `json:"message,omitempty"`
}

// Status says what became of one parent of a route, or of one target of a policy.
type Status struct {
	Origin Origin `json:"origin"`
	// Ref is the index into [Route.Parents] or [Policy.TargetRefs].
	Ref int `json:"ref"`
	// Service is the service concerned. It is zero for a policy whose route does not exist.
	Service Name `json:"service,omitzero"`
	// Acceptance has the reason [Accepted] if the object takes effect.
	Acceptance Condition `json:"acceptance"`
	// Backends has the reason [ResolvedRefs] if all backends of a route can be used.
	Backends Condition `json:"backends,omitzero"`
	// Shadowed describes each rule or section that has no effect, because another one comes first.
	Shadowed []string `json:"shadowed,omitempty"`
}
