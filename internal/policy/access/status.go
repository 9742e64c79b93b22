package access

import "github.com/federator/federator/internal/policy/traffic"

// Pending is the reason of a cluster's MTLSPolicy whose service cannot use mTLS yet.
const Pending traffic.Reason = "Pending"

// The reasons of warnings.
const (
	// MTLSNotRequired means that a port accepts plaintext, so its servers cannot identify callers.
	MTLSNotRequired traffic.Reason = "MTLSNotRequired"
	// UndeclaredProtocol means that HTTP conditions apply to a port that may not carry HTTP.
	UndeclaredProtocol traffic.Reason = "UndeclaredProtocol"
	// RuleNotApplied means that a rule, or an entry of it, has no effect on a service.
	RuleNotApplied traffic.Reason = "RuleNotApplied"
)

// Status says what became of an AccessPolicy, or of a cluster's MTLSPolicy.
type Status struct {
	Origin traffic.Origin `json:"origin"`
	// Acceptance has the reason Accepted, UnsupportedValue for an invalid policy (which denies),
	// NotAllowed, TargetNotFound if none of its services is exported, or [Pending].
	Acceptance traffic.Condition `json:"acceptance"`
	DryRun     bool              `json:"dryRun,omitempty"`
	// Services are the exported services that the policy governs.
	Services []traffic.Name `json:"services,omitempty"`
	// Warnings say where the policy does not do what it seems to.
	Warnings []traffic.Condition `json:"warnings,omitempty"`
}
