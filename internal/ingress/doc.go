// Package ingress has the values that the parts of an ingress gateway agree on: a Gateway as its Envoys serve it,
// what such an Envoy tells a replica about itself, and the interface [Directory].
//
// Package compile makes these values from the objects of the Gateway API, and internal/ingress/ingressxds turns
// them into Envoy's configuration. This package has no I/O, and knows nothing of Kubernetes.
package ingress
