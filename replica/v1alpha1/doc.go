// Package v1alpha1 declares federator's custom resources, the API group federator.dev/v1alpha1. make generate derives the
// CustomResourceDefinitions in deploy/clusters/crds from these types and their markers.
//
// Most specs are the types that "federator apply" reads, so that the same YAML works with both. The markers let the API server
// refuse an invalid object with a message. Every list and string is bounded, because the rules cost the API server time.
//
// +groupName=federator.dev
package v1alpha1
