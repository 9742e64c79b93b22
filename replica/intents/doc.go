// Package intents reconciles a cluster's ResolutionPolicies and Drills (API group
// federator.dev) with the federation, and reports the results in their status.
//
// A ResolutionPolicy becomes a replicated [catalog.ClusterPolicy]. Every replica decides
// independently which policy applies: an operator's policy comes first, then the oldest one,
// and a cluster can set a policy only for services that it may export.
//
// The replica that holds the Lease federator-imports is the cluster's writer, and does the work. [Policies.Plan] and
// [Drills.Plan] are pure functions from the Kubernetes objects and the federation's state to
// the writes for both. [Registrar] collects their inputs and executes the writes. A second
// writer is harmless, because writes to the federation name the version that they replace, and
// status updates carry a resourceVersion.
//
// The users of namespaces are not trusted. The number of policies, the rate of changes and the
// rate of drills are limited for each namespace and for the cluster, and namespaces take turns
// in the status writer of package crdsync.
//
// A missing object counts as deleted only while the informer is synced. Nothing is deleted
// during an outage of the API server.
package intents
