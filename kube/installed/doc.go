// Package installed has what package install and the features share about an installation in a Kubernetes cluster.
//
// For "federator check --context", link.Look asks each feature for a [Snapshot] of its part of the cluster, and link.Examine
// lets the snapshots turn the [Facts] into problems. A [Target] words the commands that fix them, for an installation
// with or without Helm.
package installed
