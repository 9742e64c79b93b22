// Package mesh tests "federator run --mesh" with the built program, Envoy, curl and Python's HTTP server. Each machine
// is a network namespace. It needs root. Run it with "make e2e SUITE=mesh". It also has the measurement of a whole application.
package mesh
