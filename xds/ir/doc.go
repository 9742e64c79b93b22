// Package ir is the intermediate representation of xDS: what the services, servers and gateways of the
// catalog look like to any client.
//
// A [View] follows the catalog and compiles each [Service] into its rules, clusters and endpoints. It also
// keeps the [serverport.Index] of servers. One goroutine updates it, and the translators only read it.
//
// The resources have these names:
//
//	checkout.shop[.svc.ZONE][:PORT]   the listener of a gRPC client; a host name at Envoy
//	checkout.shop:8080                the cluster of a port, and its endpoints
//	checkout.shop:8080/to-v2.shop:80  the cluster of a rule or a mirror with one backend
//	checkout.shop:8080/split-DIGEST   the cluster of a rule with several backends
//	CLUSTER/split-to-v2.shop          the cluster for one version of a split
//	CLUSTER/policy-DIGEST             a cluster with the settings of a rule's own policy
//	CLUSTER/mtls-DIGEST               a cluster for gRPC, if the port requires mTLS
//	server/ADDRESS:PORT               the listener of a server, and its routes
//	services                          Envoy's HTTP listener, and its routes
//	forward/ADDRESS:PORT              Envoy's listener for one service
//	checkout.shop.local:8080          a sidecar's cluster for a port of a Service of its own Kubernetes cluster
//	checkout.shop.local.team-b:8080   the same for the callers in a namespace that has its own routes
//	dst/ADDRESS:PORT                  a sidecar's cluster for an address that its program dials, its listener and its routes
//	lane/PORT                         a gateway's listener for one lane
//	tunnel, probe, status             a gateway's other listeners, and their routes
//	tunnel_REGION                     a gateway's cluster for the gateways of a region
//	checkout.shop.CLUSTER.export:80   a gateway's cluster for a port of its own network, and its endpoints
//	CLUSTER/ingress-PROTOCOL          an ingress gateway's copy of a cluster; package ingressxds lists its other names
package ir
