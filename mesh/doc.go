// Package mesh is the folder of transparent sidecars, of the gateways between networks (eastwest), and of the gateways for
// calls that leave the federation (grants, egressxds).
//
// For a sidecar, nftables redirects a program's TCP connections to a stock Envoy in the same network namespace. DESIGN.md has
// the details.
//
// A sidecar also needs the Services and pods that nobody exported. They are in a second catalog, which never enters Raft:
//
//	informers ─> localsource ──────────────┐
//	the cluster's own routes and policies ─┼─> localcatalog ─> sidecarxds ─> the sidecar, on demand
//	catalog (federated services, policies) ┘
//	webhook ─> inject ─> the pod, whose agent or cni writes the rules of capture
//	the sidecars' access logs ─> plaintext ─> strictmtls ─> federator mtls require
//
// Their shared values are in dataplane/sidecar. The sidecars of machines are started by machine/mesh.
package mesh
