// Package replication streams each region's records to every replica of every other
// region, and caches them on disk.
//
// The data passes through these types in order:
//
//   - [Feed] keeps the recent changes of each region, so that a stream can resume.
//   - [Server] streams one region over gRPC. It sends the changes since the caller's
//     version, or a full snapshot if those are no longer kept. It buffers nothing for
//     a slow consumer, which gets a new snapshot instead.
//   - [Importer] maintains one link per remote region, and passes the data to a
//     [Tee]. The upstream is a replica of that region, or else a local replica that
//     relays the stream. The protocol (receiver.go) and the selection of upstreams
//     (selector.go) do no I/O.
//   - [Tee] is that sink. It updates the catalog, then the feed, then the cache.
//   - [Cache] stores the imported regions in bbolt, so that a replica that starts
//     during a partition can still answer for all services.
//
// # Versions
//
// A region's state has a version (epoch, seq). A delta applies only to the version just
// before it. After a gap, the receiver requests a full snapshot. A higher epoch also
// requires a full snapshot. Old and repeated messages are ignored. Every replica
// therefore converges to the source's state despite loss, repetition and reordering.
//
// Each heartbeat also carries a digest of the region's records (digest.go). A receiver whose
// own digest differs replaces its copy with a full snapshot (repair.go).
//
// # Validation
//
// [RecordFromPB] and the other conversions from protobuf validate every field, and limit
// every count and size. Their errors name the field. A server applies the same rules to
// its own records and omits invalid ones, so that one bad record does not block a region.
//
// # Freshness
//
// The state of a link depends on how fresh its data is, not on whether a connection is
// open. [Importer.Synced] is true only if the region was heard from within the stall
// limit and all announced changes have arrived. A relay reports the age of its own data,
// so that stale data does not look fresh.
package replication
