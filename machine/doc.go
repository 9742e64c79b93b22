// Package machine is the folder of services on plain machines. It has no code of its own.
//
// A machine keeps its endpoints registered with a lease, whose renewals never enter Raft:
//
//	definition, check, program ─> registrar ─> lease ═ peer port ═> leases ─┐
//	services file ─> hostendpoints (hostnames, lookup) ─────────────────────┼─> publisher, which calls setmerge ─> catalog
//	kube/exports ───────────────────────────────────────────────────────────┘
//	catalog ─> machinecatalog ─> mesh/sidecarxds ─> the sidecar that mesh starts for "run --mesh"
//
// Package lease is the protocol and the machine's side of it, and leases grants and expires them on a replica. Package
// maintenance says which endpoints the catalog withholds from clients, and maintenancerun deletes expired entries.
// Package takeback takes the registered endpoints and the applied services back from the other regions after a restore.
package machine
