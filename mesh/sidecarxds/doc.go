// Package sidecarxds configures a transparent sidecar: an Envoy to which nftables redirects the connections of a
// program that knows nothing of it.
//
//	program ─> outbound ─> dst/ADDRESS:PORT ─> [its listener and routes] ─> the service's clusters ─> endpoint
//	caller ─> inbound ─> [inbound/callers, after mTLS] ─> inbound/program ─> program
//
// Envoy closes the connections of a filter chain that changes, and all connections of a listener whose other fields
// change. Only the matcher of a listener can change freely. So everything that comes and goes, such as ports, address
// ranges and strictness, is in the matchers, and a chain changes only if its connections have to be closed.
package sidecarxds
