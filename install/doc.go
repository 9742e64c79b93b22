// Package install implements the commands that manage Kubernetes clusters: it installs federator,
// joins and removes clusters, exports services, configures CoreDNS, and checks for problems.
//
// Every operation is a reconciliation loop. [Look] collects the [Facts] of a cluster. Pure functions derive the problems
// ([Examine], [Preflight]) and the next step ([next]) from them. The caller executes that step and collects the facts again. A
// command can therefore be interrupted and repeated at any point.
//
// A feature, such as sidecars, has its checks in its own package. It gives Look an [installed.Snapshot] to examine.
//
// Only the join token passes from one cluster to another. It pins the root of the trust domain,
// and is valid once, for one hour, for one region and cluster. It goes from a replica's
// response directly into a Secret, and never appears in process arguments, output or files.
//
// Package clusterdns edits the cluster's DNS, keeping sets up kept names, components handles the optional parts of an installation,
// and probe makes the real calls of "federator check --probe".
package install
