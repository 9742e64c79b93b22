// Package port serves all of a replica's peer protocols on one TCP port. Every
// connection uses TLS 1.3, and ALPN selects the protocol:
//
//	fed-raft    Raft, for replicas of the same region
//	fed-gossip  memberlist streams, for replicas of the trust domain
//	h2          gRPC: calls between replicas, and the operator API
//	fed-enroll  gRPC for clients without a certificate: enrolment only
//	fed-lease   the leases of machines, which prove their key after the handshake
//
// A [Port] performs the handshake and passes each connection to the listener of its
// protocol. A client must name exactly one supported protocol. Its certificate is
// checked against that protocol's rule before the listener sees the connection.
// [Dialer] is the client side. TLS never verifies an open connection again, so both
// sides register their connections with an identity.Guard, which closes them when the
// peer is no longer trusted.
//
// The resources that unauthenticated clients can use are limited: connections,
// concurrent and waiting handshakes in total and per address, the duration of a handshake,
// and the rate of enrolment.
//
// [ListenLocal] opens the replica's Unix socket, where the kernel identifies the caller.
package port
