// Package replica runs a replica. It opens the replica's components, connects them, and stops them in
// reverse order. Most components are in the folder federation, and
// features.go lists the features. federation/DESIGN.md has the rules that they follow.
//
// [Init] creates a trust domain and its first region in an empty data directory. [Join] adds a replica to a
// region with a token. [Run] runs the replica of a data directory.
//
// To read the code, start with replica.go, which names the stages that build the components. run.go runs them. calls.go has the
// gRPC methods for other replicas, and lead.go has the leader's tasks.
//
// The subfolders have what must know every feature: the API behind the command line (operator), check and status (diagnose),
// explain, the web page (ui), the list of kinds (builtin), their way in from Kubernetes (objectsync), and the xDS server.
//
// Here and in the components, a sibling is another replica in the same region, as in the gRPC service Siblings.
package replica
