// Package eastwest is the control loop of east-west gateways.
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
