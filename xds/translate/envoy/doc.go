// Package envoy configures an Envoy with an HTTP port, TCP ports and served ports; see [Proxy]. It also has the
// listeners, HTTP settings and telemetry that every other kind of Envoy shares.
package envoy
