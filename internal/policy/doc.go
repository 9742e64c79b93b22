// Package policy declares the kinds of routes and policies. The packages below it have them as plain values and pure functions.
//
//	Gateway API ─> gatewayapi ─┐                 ┌─> traffic.Merge ─> catalog.Service.Traffic ─> what callers do
//	YAML, CRDs ─> kinds ───────┴─> stored object ┴─> access, traffic ─> serverport ─> what a server enforces
//
// Package traffic has routes, traffic policies and telemetry policies, and merges those of one service. Package access
// has the rules for who may call what. Package serverport says which policies govern a port of a server, and so whether a
// call is denied. The translators of xDS, explain, check and the statuses all read its result.
package policy
