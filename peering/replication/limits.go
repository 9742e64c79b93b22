package replication

import "time"

// Limits on received data, which senders also observe.
const (
	maxMessageBytes  = 4 << 20   // one gRPC message
	maxRecordBytes   = 2 << 20   // one record, encoded
	maxDeltaBytes    = 2 << 20   // a larger delta is sent as a snapshot
	chunkBytes       = 256 << 10 // the approximate size of one snapshot chunk
	maxSnapshotBytes = 1 << 30   // all records of one snapshot, encoded
	maxRecords       = 1 << 20   // records of one region

	maxEndpoints = 10_000 // per set
	maxPorts     = 256    // per set, and per endpoint
	maxPrefixes  = 4096   // per cluster
	maxClusters  = 1024   // per region

	maxName      = 253 // names, hosts, ids
	maxKey       = 512 // record keys
	maxText      = 1024
	maxDERBytes  = 16 << 10
	maxListBytes = 1 << 20
	maxThreshold = 10
	maxProtocol  = 1 << 16

	maxSignatureBytes = 256 // also of its key

	minCheckInterval = 10 * time.Millisecond
	maxCheckInterval = 24 * time.Hour
)
