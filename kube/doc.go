// Package kube connects a replica to the API server of its own cluster, using client-go. A
// replica never holds credentials for another cluster. DESIGN.md describes what it reads and writes.
//
// This package provides rate-limited clients and shared informers ([Cluster]), detects outages
// of the API server, and tracks missing RBAC permissions ([Rights]).
//
// It also has what the controllers of custom resources share. [ReconcileLoop] decides when to reconcile, [CompleteList] whether a
// missing object was deleted, and [StatusWriter] writes the statuses. [WriteLimiter] limits the writes that a cluster's users can cause.
//
// Subpackages that run in a replica:
//
//   - kube/exports publishes the Services that ServiceExports select (Multi-Cluster Services
//     API, KEP-1645).
//   - kube/imports writes ServiceImports, derived Services and EndpointSlices.
//   - kube/keptname decides how the ordinary name of a Service fails over.
//   - kube/attest authenticates pods by their service account tokens, and kube/podsigner signs their certificates.
//   - kube/pod handles the addresses and membership of a replica that runs in a StatefulSet.
//
// kube/laptop runs in the command line. With the operator's kubeconfig, it connects to clusters and to the replicas in their pods.
package kube
