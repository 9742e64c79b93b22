// Package ingress tries ingress gateways from outside, with the real Envoy. Most tests use one replica's xDS server in
// their own process; see package ingresstest. The guide and the measurements use agents.
//
// Run it with "make e2e SUITE=ingress".
package ingress
