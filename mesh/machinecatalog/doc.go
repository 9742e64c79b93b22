// Package machinecatalog gives the sidecars of machines what package localcatalog gives those of pods: what each
// address is, which policies govern their ports, and their egress rules. It reads only the federation's catalog.
//
// A machine has no cluster IPs. Its program calls a service at a virtual address, which is a hash of the service's name
// and of a random key that the sidecar declares. Every replica computes the same address, so nothing is allotted or
// stored. Other tenants do not know the key, so they cannot choose a name that has the address of another service.
package machinecatalog
