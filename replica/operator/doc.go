// Package operator implements the Operator gRPC service of one replica, which the command line calls.
//
// Queries are answered from the replica's own state. For status and check, the server takes a snapshot
// of everything that the replica knows, and package diagnose turns it into the answer.
//
// Changes become commands in the region's Raft log, whichever replica receives them. Each command
// records who made it, from where, and through which replica. An error carries its code in capitals as
// the reason, and its message says what failed and what to do next.
package operator
