// Package xds is the folder of the configuration for Envoy and proxyless gRPC. DESIGN.md has the details.
//
//	catalog ─> ir (what a client needs, as plain values) ─> translate (xDS resources) ─> the server, in replica/xdsserver
//
// The translators here are those for proxyless gRPC and an explicit Envoy. Those for sidecars and gateways are in mesh and ingress,
// and build on these.
package xds
