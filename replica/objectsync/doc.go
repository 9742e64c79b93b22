// Package objectsync is the one way from a custom resource to the federation. It copies a cluster's routes, ReferenceGrants and
// policies to the region's store, and reports what became of them in their status. It also starts the rollouts and drills that
// Rollouts and Drills declare.
//
// The kinds come from package builtin, and kinds.go has the conversions of those that need one.
// Everything else is shared by them:
//
//   - The watcher starts a dynamic informer for each kind as soon as the API server serves it.
//   - Each version of an object is converted once, to an item.
//   - The pure function makePlan compares the items with the stored objects. It returns the
//     writes to the federation, the statuses, and the Services to publish as backends.
//   - [Syncer] executes the plan. Every replica publishes backends, because any of them may own
//     the cluster's health. Only the replica that holds the Lease federator-imports writes.
//
// If sidecars are enabled, every replica also gives the objects to its local catalog (local.go). An
// object that concerns no published service then stays in the cluster.
//
// The users of namespaces are not trusted. The number of objects and the rates of changes, rollouts and drills are limited for each
// namespace and for the cluster. A missing object counts as deleted only while its informer is current, so nothing is deleted during an
// outage of the API server. A second writer is harmless, because a write to the federation names the version that it replaces, and a
// status update carries a resourceVersion.
//
// [ClusterAPI] keeps one informer for each resource, which [Syncer] shares with the Kubernetes side of ingress.
package objectsync
