// Package mesh tests "federator run --mesh" with the built program, Envoy, curl and Python's HTTP server. Each machine
// is a network namespace. It needs root, so only "make e2e-mesh" runs it.
package mesh
