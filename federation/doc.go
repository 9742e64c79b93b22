// Package federation is the replica: it opens its parts, connects them, and stops them in
// reverse order. The parts are the packages under federation/internal.
//
// [Init] makes a trust domain and its first region in an empty data directory, [Join]
// admits a replica to a region with a token, and [Run] runs the replica that a data
// directory describes. calls.go has what other replicas may ask of it, and lead.go the
// duties of a region's leader.
package federation
