package replica

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/federator/federator/internal/wait"
)

const (
	// defaultGCPercent is Go's default: the heap doubles between two collections.
	defaultGCPercent = 100
	// largeHeap is the live heap above which the collector runs more often.
	largeHeap = 192 << 20
	// minGCPercent is the least growth of a large heap.
	minGCPercent = 25

	// A replica is quiet if it allocates less than quietBytes between two polls.
	quietBytes = 1 << 20
	// Garbage is worth a collection from minGarbage, and from a quarter of the live heap. releasePause is the least time between two.
	minGarbage   = 2 << 20
	releasePause = 30 * time.Second
)

// gcPercent returns by how much the heap may grow between two collections: by 100 % while it is small,
// then by about largeHeap, and by at least minGCPercent.
func gcPercent(live uint64) int {
	if live <= largeHeap {
		return defaultGCPercent
	}
	return max(minGCPercent, int(10*largeHeap/live)*10) // largeHeap in percent of live, rounded down to a multiple of 10
}

// releaser decides when a quiet replica returns memory to the system. Go would let the garbage of a start, a resync or mere heartbeats
// grow as large as the live heap, and would then keep the freed memory. A lower GOGC would prevent that too, but slow down a failover.
type releaser struct {
	allocatedAtPoll, allocatedAtRelease uint64 // total bytes, at the last poll and at the last release
	releasedAt                          time.Time
}

// isDue takes the bytes that the process has allocated in its life and those that are live, and reports whether to return memory now.
func (r *releaser) isDue(allocated, live uint64, now time.Time) bool {
	quiet := allocated-r.allocatedAtPoll < quietBytes
	r.allocatedAtPoll = allocated
	hasGarbage := allocated-r.allocatedAtRelease >= max(minGarbage, live/4)
	if !quiet || !hasGarbage || now.Sub(r.releasedAt) < releasePause {
		return false
	}
	r.allocatedAtRelease, r.releasedAt = allocated, now
	return true
}

// limitHeapGrowth trades CPU time for memory in a replica with a very large catalog, and returns memory to the system while
// the replica is quiet. It does nothing if the operator has configured the collector.
func limitHeapGrowth(ctx context.Context) error {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return nil
	}
	current := defaultGCPercent
	set := func(percent int) {
		if percent != current {
			current = percent
			debug.SetGCPercent(percent)
		}
	}
	defer set(defaultGCPercent)
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	var release releaser
	for wait.Poll(ctx, time.Second) {
		metrics.Read(samples)
		live := samples[0].Value.Uint64()
		set(gcPercent(live))
		if release.isDue(samples[1].Value.Uint64(), live, time.Now()) {
			debug.FreeOSMemory()
		}
	}
	return nil
}
