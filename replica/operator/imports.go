package operator

import "time"

// Imports is the state of the ServiceImports in this replica's Kubernetes cluster, which one replica at a time writes.
type Imports struct {
	Writer     bool      // whether this replica writes the imports
	Holder     string    // the replica that was last seen holding the writer's Lease, or ""
	Unanswered time.Time // when the API server stopped responding, or zero
	Refused    string    // the error with which the API server denies this replica the Lease
	Unknown    string    // the error for a resource type that imports need and the API server does not serve

	// Only the writer sets the remaining fields.
	Imports     int       // the number of imported services
	Behind      int       // how many of them the writer skips, because its data is older than the existing objects
	BehindSince time.Time // when it began to skip the first of them
	Foreign     []string  // objects that federator did not create, and whose name an import needs
	Contested   []string  // federator's objects that something else keeps reverting
}
