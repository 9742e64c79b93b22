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

	// A burst of work has allocated at least burstBytes. It has ended when less than quietBytes are allocated between two polls.
	burstBytes = 64 << 20
	quietBytes = 1 << 20
	// releasePause is the least time between two releases of memory. Each forces a collection, as Go does every 2 minutes.
	releasePause = 2 * time.Minute
)

// gcPercent returns by how much the heap may grow between two collections: by 100 % while it is small,
// then by about largeHeap, and by at least minGCPercent.
func gcPercent(live uint64) int {
	if live <= largeHeap {
		return defaultGCPercent
	}
	return max(minGCPercent, int(10*largeHeap/live)*10) // largeHeap in percent of live, rounded down to a multiple of 10
}

// burstDetector finds the end of a burst of work, such as a restart or a resync, so that its memory can be returned to the
// system. Once the process is idle, Go would not collect the garbage for minutes, and would then keep the freed memory.
type burstDetector struct {
	allocatedAtPoll, allocatedAtRelease uint64 // total bytes, at the last poll and at the last release
	releasedAt                          time.Time
}

// releaseDue takes the bytes that the process has allocated in its life, and reports whether to return free memory now.
func (b *burstDetector) releaseDue(allocated uint64, now time.Time) bool {
	quiet := allocated-b.allocatedAtPoll < quietBytes
	b.allocatedAtPoll = allocated
	hadBurst := allocated-b.allocatedAtRelease >= burstBytes
	if !quiet || !hadBurst || now.Sub(b.releasedAt) < releasePause {
		return false
	}
	b.allocatedAtRelease, b.releasedAt = allocated, now
	return true
}

// limitHeapGrowth trades CPU time for memory in a replica with a very large catalog, and returns memory to the system after
// a burst of work. It does nothing if the operator has configured the collector.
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
	var bursts burstDetector
	for wait.Poll(ctx, time.Second) {
		metrics.Read(samples)
		set(gcPercent(samples[0].Value.Uint64()))
		if bursts.releaseDue(samples[1].Value.Uint64(), time.Now()) {
			debug.FreeOSMemory()
		}
	}
	return nil
}
