// Package kubenames has the constants of package kube and its sub-packages that code without a
// Kubernetes client also needs.
package kubenames

const (
	// DefaultNamespace is the default namespace of an installation.
	DefaultNamespace = "federator-system"
	// Origin is the source of the endpoint sets that come from Kubernetes.
	Origin = "kube"
	// IdentitiesAnnotation lists the service accounts that serve an export.
	IdentitiesAnnotation = "federator.dev/identities"
)
