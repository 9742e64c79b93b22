// Package dataplane is the folder of what replicas and proxies agree on, so that the code that configures an Envoy and the code
// that starts it need not import each other.
//
// Package sidecar has a sidecar's user, ports and description. Package tunnel has the requests that east-west gateways accept.
// Packages envoyprocess, acceptqueue and clientcert serve the process that runs beside an Envoy.
package dataplane
