// Package deploy contains the manifests that run federator in a Kubernetes cluster. The files
// in the clusters directory are the only source: kustomize builds them directly, and [Render]
// produces the same objects for given [Values]. The Helm chart in the chart directory is
// generated from them.
package deploy
