// Package gossip spreads health changes between all replicas, and detects
// unreachable regions with heartbeats.
//
// # Health changes
//
// All replicas of all regions form one memberlist cluster, which carries health
// changes as small versioned [catalog.HealthDelta] messages. Each replica applies what
// it receives to its catalog, and forwards only new changes. memberlist's push/pull
// compares digests, and a replica fetches the pending changes where they differ. A
// gossiped change expires unless the replication stream confirms it, so messages may
// be lost, repeated or reordered.
//
// # Heartbeats
//
// memberlist's own failure detection is not used. Instead, replicas exchange
// heartbeats on the same UDP socket. Each region sends each other region a few per
// second, and more while that region is not replying, or is watched by package closewatch.
// Within a region, each replica sends each other replica up to five per second.
//
// Heartbeats measure round-trip times, clock skew and the liveness of local replicas.
// Package verdict uses them to decide whether another region, or one of its clusters, is reachable. Local
// replicas include their observations in their replies, so each decision uses the data
// of the whole region.
//
// # Transport
//
// A UDP packet starts with one byte: 0x01 for memberlist and 0x02 for a heartbeat. The
// rest is encrypted with AES-GCM under the [Keyring], with the trust domain as
// additional data. Streams come from an injected dialer, which uses mutual TLS in
// production. They start with a similar type byte and the trust domain. If UDP is
// blocked between two replicas, their packets are also tunnelled through a stream;
// see tunnel.go. A replica behind a TCP load balancer uses only tunnels; see tcponly.go.
//
// Two features of memberlist are replaced. The transport does the encryption, because
// memberlist changes its keyring in place while packets are being decrypted. Reliable
// messages use our own size-limited frames, because memberlist trusts a length field.
package gossip
