// Package policy is the folder of routes and policies as plain values and pure functions. Package policykinds declares their kinds.
//
//	Gateway API ─> gatewayapi ─┐                 ┌─> traffic.Merge ─> catalog.Service.Traffic ─> what callers do
//	YAML, CRDs ─> kinds ───────┴─> stored object ┴─> access, traffic ─> serverport ─> what a server enforces
//
// Package traffic has routes, traffic policies and telemetry policies, and merges those of one service. Package access
// has the rules for who may call what. Package serverport says which policies govern a port of a server, and so whether a
// call is denied. The translators of xDS, explain, check and the statuses all read its result.
package policy
