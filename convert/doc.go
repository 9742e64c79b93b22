// Package convert creates a services file from the files of other tools: Consul's service
// definitions and API answers, Prometheus file_sd files, and Kubernetes Endpoints and
// EndpointSlices.
//
// The input is parsed into a tree of values that keeps every key. The reader of each tool
// takes values from the tree and adds instances of services. Every key ends in one of
// three ways: it is converted, a note reports it, or it is on an ignore list (keyRules).
// Keys that a reader does not touch are reported after it has finished.
//
// The package does no I/O.
package convert
