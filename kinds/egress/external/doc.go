// Package external has the kind ExternalService: a service outside the federation that the programs of one
// namespace call by its real host names.
//
// The spec, its validation and the combination of a namespace's objects are pure functions. A [Directory] follows the
// objects that operators have applied and those of the replica's Kubernetes cluster, for the sidecars' translator.
package external
