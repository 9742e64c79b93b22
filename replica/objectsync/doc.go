// Package objectsync copies a cluster's routes, ReferenceGrants, traffic policies, access policies
// and mTLS policies to the federation, and reports what became of them in their status. It
// also starts the rollouts that Rollout objects declare.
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
// [ClusterAPI] keeps one informer for each resource, which [Syncer] shares with the Kubernetes side of ingress.
// The loop and the status writer are those of package crdsync. replica/intents uses them for ResolutionPolicies and Drills.
//
// A second writer is harmless, because a write to the federation names the version that it
// replaces, and a status update carries a resourceVersion.
package objectsync
