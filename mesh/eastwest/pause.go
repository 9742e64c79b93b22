package eastwest

import (
	"context"
	"sync"
	"time"

	"github.com/federator/federator/internal/wait"
)

// The detector reads the clock every pauseCheckEvery. A gap of more than maxGap is a pause.
const (
	pauseCheckEvery = 100 * time.Millisecond
	maxGap          = 350 * time.Millisecond
)

// pauseDetector notices when this process is suspended or gets no CPU time. A timeout during a pause
// says nothing about the peer.
type pauseDetector struct {
	clock func() time.Time
	stop  context.CancelFunc // nil while it does not run; used by one goroutine

	mu              sync.Mutex
	lastSeen, ended time.Time
}

// keepRunning starts or stops the detector.
func (d *pauseDetector) keepRunning(ctx context.Context, running *sync.WaitGroup, wanted bool) {
	switch {
	case wanted && d.stop == nil:
		ctx, d.stop = context.WithCancel(ctx)
		d.check()
		running.Go(func() {
			for wait.Poll(ctx, pauseCheckEvery) {
				d.check()
			}
		})
	case !wanted && d.stop != nil:
		d.stop()
		d.stop = nil
	}
}

// check returns when the last pause ended.
func (d *pauseDetector) check() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.clock()
	if now.Sub(d.lastSeen) > maxGap {
		d.ended = now
	}
	d.lastSeen = now
	return d.ended
}

// pausedSince reports whether a pause has ended after the given time.
func (d *pauseDetector) pausedSince(start time.Time) bool { return d.check().After(start) }
