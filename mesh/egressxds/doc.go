// Package egressxds configures both ends of the tunnels to an egress gateway.
//
//	sidecar: the service's cluster ─> its internal listener ─> CONNECT HOST:PORT over mTLS ─┐
//	gateway: the server <─ resolves the name, and filters its addresses <─ checks the caller ┘
//
// The sidecar keeps its TLS, retries and signals. It checks the gateways' health itself, so it needs no replica to fail over.
package egressxds
