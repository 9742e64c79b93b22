// Package networks tests a federation of three regions on separate networks, with real replicas,
// Envoy gateways and workloads in network namespaces. Run it with "make e2e SUITE=networks".
package networks
