// Package compile turns the objects of the Gateway API into the Gateways of an [ingress.Directory], and into the
// statuses that the specification requires. It has no I/O and reads no clock.
//
// A [Store] has two sources: the replica's Kubernetes cluster, and the objects that operators apply. The objects of
// one [Source] refer only to each other.
//
// Each setter marks the results that its change affects, and only those are computed again. A result that has not
// changed keeps its pointer. An invalid object affects only the requests that it was written for, because everything
// that Envoy could refuse is checked here.
package compile
