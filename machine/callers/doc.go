// Package callers sees who calls the endpoints of a machine, and closes kept connections when it is asked to. It needs no proxy
// and no privileges: the kernel lists each connection with its peer, its bytes, and when it was last used.
//
//	the kernel ─> Monitor ─> ledger ─> lease.Client ─> the cluster's health owner ─> telemetry/arrivals
//	the health owner's orders ─> closer ─> the kernel
//
// A ledger and a connection do no I/O, and read no clock.
package callers
