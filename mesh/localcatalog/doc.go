// Package localcatalog holds all Services and pods of the replica's own cluster, whether they are exported or
// not, with the routes and policies that apply to them. Nothing in it enters Raft or gossip.
//
// A source describes the cluster through the setters of [Catalog], in plain values. Each setter marks what its
// change affects, rebuilds only that, and reports the results that differ from before. The readers see the
// catalog as a [sidecar.Directory].
//
// Its answers follow kube-proxy, so that a sidecar changes nothing that a program can observe. If a sidecar could
// not choose the endpoint that kube-proxy would, the connection is left to kube-proxy.
package localcatalog
