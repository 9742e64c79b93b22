// Package leases keeps the endpoints that machines register, and is their source for the publisher.
// Package machine/lease has the machines' side, and the protocol.
//
// Leases exist only in the memory of the cluster's health owner. Raft has the endpoints, each with the
// machine that registered it, and no renewals. A new owner starts from those endpoints, and holds them
// until their machines have reconnected.
//
// A lease is held whenever its machine's silence may be the replicas' fault. A held lease does not
// expire. Its endpoint is probed instead, and is removed only long after the probes have failed. The probes
// in probes.go also withdraw the endpoint of an overdue machine before its lease ends.
//
// rules.go has the decisions as pure functions. A table applies them to all leases of one tenure. It does
// no I/O and reads no clock. The [Keeper] connects it to the machines, the prober and the publisher.
package leases
