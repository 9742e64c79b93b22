// Package workloadapi serves the X.509 part of the SPIFFE Workload API, and the same certificates as
// Envoy's SDS, on a Unix socket.
//
// The kernel says who calls; an [Entry] says which identity that is. Certificates come from outside,
// through [Server.Put], and each goes at once to the streams of those who may have it. Keys are
// in memory only.
package workloadapi
