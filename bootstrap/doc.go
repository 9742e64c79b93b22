// Package bootstrap writes the files with which gRPC, Envoy and gateways find the replicas. They contain
// no secrets.
package bootstrap
