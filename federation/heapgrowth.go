package federation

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
	largeHeap = 256 << 20
)

// gcPercent returns by how much the heap may grow between two collections: by 100 % while it is small,
// then by about largeHeap, and by at least 40 %.
func gcPercent(live uint64) int {
	if live <= largeHeap {
		return defaultGCPercent
	}
	return max(40, int(10*largeHeap/live)*10)
}

// limitHeapGrowth trades CPU time for memory in a replica with a very large catalog. It does nothing if
// the operator has configured the collector.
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
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	for wait.Poll(ctx, time.Second) {
		metrics.Read(live)
		set(gcPercent(live[0].Value.Uint64()))
	}
	return nil
}
