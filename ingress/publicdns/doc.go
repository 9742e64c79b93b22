// Package publicdns publishes the host names of the cluster's ingress gateways as services, from which
// dns.NewPublic answers. Package publiczone names those services.
//
// An Envoy connects to any one replica. So each replica asks the others of its cluster for theirs, and checks the
// readiness of all. As with every source, only the replica that owns the cluster's health publishes the result.
//
// While the replicas of another region are unreachable, every replica probes that region's public addresses itself.
package publicdns
