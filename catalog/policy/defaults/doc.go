// Package defaults has the policies for a whole namespace or for the whole federation. All functions are pure.
//
//	                          ┌─ mtls ───────────────> Set.MTLS ─────> serverport
//	NamespacePolicy ──┐       ├─ access ─────────────> access.Set ───> serverport
//	FederationPolicy ─┴─> Set ┼─ telemetry, traffic ─> traffic.Merge
//	                          └─ egress ─────────────> egress.Defaults
//
// The catalog decodes both kinds into the [Set] of its conditions. Each section then takes the way of the kind that it is a
// default for, and package precedence ranks it there. Package policy declares the kinds.
package defaults
