// Package peering is the folder of the connections between replicas, and of what travels over them.
//
//	port (one TCP port, mTLS) ─> rpc (gRPC, and who may call what) ─> replication (each region's records, to all others)
//
// Package membership knows the other replicas and dials them. A new replica joins through enroll, with a token. Workloads and
// machines get their certificates through svid and machinetoken.
package peering
