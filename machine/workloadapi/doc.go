// Package workloadapi serves the SPIFFE Workload API and Envoy's SDS on a Unix socket.
//
// The kernel identifies the calling process, and an [Entry] maps it to an identity. Certificates
// are supplied through [Server.Put], and pushed at once to the streams that may have them. The
// server uses these certificates to request tokens and bundles from an [Agent]. Keys are kept in
// memory only.
package workloadapi
