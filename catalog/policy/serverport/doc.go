// Package serverport says which mTLS, access and telemetry policies govern a port of a server, and what the server
// does with a call. It does no I/O.
//
//	catalog ──> Link ──> Index  (servers that use xDS) ──┐          ┌─> Policy  ──> the translators
//	                 └─> Routes (sidecars) ──────────────┴─> Port ──┴─> Verdict ──> explain, resolve, tap
//
// A [Link] leads from a port of a service to the endpoints that get its requests: its own, or those of a backend of its
// routes. A server obeys the policies of every service that has a link to it. A sidecar knows its pod, so [OfSidecar]
// takes the links as they are. Any other server reports only its identity and its listen address, so an [Index] matches
// those. It can then get the policies of an unrelated service, which [Federation.SharedServers] reports.
//
// Both ways end in a [Port]. [Port.Policy] is what the server is told to enforce, and [Port.Decide] explains what
// that means for one call. test/xds compares the two with a real Envoy and a real gRPC server.
//
// A default for a namespace or the federation is judged where the server runs. It also governs a server to which no service
// leads yet. [MTLSOf] says when the clients that cannot choose for each endpoint follow it.
//
// The users of a Kubernetes namespace can name servers of other namespaces in two ways: as the backend of a route, if
// a ReferenceGrant admits it, and as an address in an EndpointSlice. Both let them send requests to those servers.
// Neither lets them decide who else can.
package serverport
