// Package ingressxds configures the Envoy of an ingress gateway for an [ingress.Gateway].
//
// Envoy closes the connections of a filter chain that changes. Listeners therefore contain only what the Gateway's own
// listeners say. Routes are in route tables (tables.go), the backends of a TLSRoute or a TCPRoute in the configuration
// of a filter (streams.go), and certificates in secrets (secrets.go).
//
// The resources have these names:
//
//	port-443                             a listener, and the route table at which its requests start
//	port-443/hosts-DIGEST                a table for some of its hosts
//	port-443/paths-DIGEST                a table for some paths of one host
//	stream/443/HOST                      the filter for the connections to a host name, or to a TCP port
//	web.shop:80/ingress-http1            a cluster; the other protocols are http2, tcp and tls
//	observed/web.shop                    the internal listener of a service with telemetry or rate limits, and its cluster
//	observed/web.shop/DIGEST             its table for the rules with one policy
//	keypair/NAMESPACE/NAME               a certificate and its key
//	authorities/...                      CA certificates
//	tables                               an internal listener that keeps Envoy subscribed to the tables
//	ready                                the cluster without which Envoy reports that it is not ready
package ingressxds
