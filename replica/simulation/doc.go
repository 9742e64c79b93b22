// Package simulation has only tests. They run a federation of up to 100 regions in one process, in
// virtual time, and count its messages and bytes.
//
// Each region has one replica with the real Raft node, catalog, publisher, gossip, failure detection,
// replication, and the leader's tasks for objects. The network is virtual. It carries the real UDP
// packets and protobuf messages with a delay, without TLS and HTTP/2. Replicas serve no clients, keep
// no imports.db, and are registered without a join token.
//
// To print the table of docs/reference/measurements.md:
//
//	FEDERATOR_PERFORMANCE=1 go test -v -run Performance ./replica/simulation
package simulation
