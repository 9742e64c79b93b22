// Package catalog defines the federation's data types, such as services, endpoints,
// policies and drills, and merges the data of all regions into one view.
//
// Every region publishes its data as keyed [Record] values under one [Version]. A
// [Catalog] holds the records of the local region and of all imported regions, and
// overlays the health changes that arrive by gossip. It merges them into immutable
// [Service] values, which the locality, dns and xds packages read without locks.
//
// The package does no I/O, and takes the time as an argument. The result of a merge
// depends only on which data was received, not on its order or repetition. Two
// replicas with the same data therefore have the same view, with one exception: which
// copy of an [Object] a replica accepts depends on the [Signers] that it knows and on
// its region's [RegionTrust].
//
// The folder policy has routes and policies as values. Package raftprotocol lists the versions of the stored and replicated format,
// kindindex is a generated table of the kinds, and kubenames has the names of federator's objects in Kubernetes.
package catalog
