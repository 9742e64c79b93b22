// Package source defines how services enter the federation.
//
// A [Source] watches a file, the operator API or a Kubernetes API server, and sends an [Update]
// after each change. An Update is the complete desired state of one cluster, never a delta, so a
// lost event does no harm. [Diff] turns two states into the writes for the region's Raft log.
//
// A source that cannot be read sends an Update with only an error. Such an Update removes nothing:
// the last good state stays published, and is marked stale.
//
// Package file reads the services file, and probe makes health checks. Package hostnames resolves endpoints that are host names, and
// setmerge joins what several sources say of one service.
package source
