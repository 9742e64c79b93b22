// Package istio converts Istio's objects to those of federator and the Gateway API, for kubectl. It does no I/O.
//
//	files ──> nodes ──> Services, workloads, mesh configuration
//	            ├─> DestinationRules ─┐
//	            ├─> VirtualServices ──┼─> one table for each host and port ──> order, proof ──> routes
//	            ├─> Gateways ─────────┘
//	            └─> security policies ──> alternatives ──> AccessPolicies, EdgePolicies, mTLS
//
// It keeps three promises.
//
// Nothing is dropped silently. Each value of the input is a node that records whether a reader has used it. After the
// conversion, every other node gets a remark, with the advice that [Kinds] has for its field.
//
// The result never allows more than the input. A condition that federator cannot express is narrowed in a rule that
// allows, and widened in one that denies. A rule that cannot forward its requests correctly fails them.
//
// That also holds while the pods move: only the rules that need identities, and that no gateway depends on, wait.
//
// Routes are proved equal. Istio takes the first match and federator the most specific, so matches are added until
// both choose alike for a set of requests that covers every case. A remaining difference is reported with its request.
package istio
