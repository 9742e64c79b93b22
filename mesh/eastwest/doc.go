// Package eastwest is the folder of the gateways between separate networks.
//
//	a gateway's xDS stream ─> eastwest (registers, probes) ─┐                           ┌─> locality ─> clients
//	the endpoint sets of other networks ─> lanes (ports) ───┴─> catalog: Topology, Lanes ┴─> eastwestxds ─> the gateways
//
// Clients get the ports of local gateways in place of remote endpoints. Package tunnel defines the requests between
// gateways. This package is their control loop:
//
//   - The [Registrar] of the replica that serves a gateway's xDS stream writes the gateway's object.
//   - The [Monitor] of every replica probes the gateways that its region uses, and through each of
//     them the path to every region of another network. It tells the local catalog, so a failover
//     needs no Raft write.
//   - The [Leader] withdraws the gateways that are draining or unreachable, moves the callers in
//     other networks off a draining gateway, and deletes the gateways that are gone.
//
// A [Snapshot] of the probes gives check and status their part about networks.
//
// The loops sleep while there are no gateways.
package eastwest
