package state

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/internal/wait"
)

// A restart replays the log since the last snapshot. That cost is counted in bytes. A count of entries alone says little,
// because one entry holds between a hundred bytes and four megabytes.
const (
	// entryCost is the fixed cost of one entry.
	entryCost = 512
	// minReplayCost is the cost below which a replay is too short to justify a snapshot.
	minReplayCost = 2 << 20
	// snapshotDelay lets a burst of commands end before its snapshot is written.
	snapshotDelay = time.Second
)

// snapshotDue reports whether the log since the last snapshot costs enough to replace it with
// a new one. A large state waits for more, so that the bytes of all snapshots stay
// proportional to the cost of the log.
func snapshotDue(logCost, snapshotBytes int64) bool {
	return logCost >= max(minReplayCost, snapshotBytes/2)
}

// replayCost tracks how much a restart would have to replay.
type replayCost struct {
	due chan struct{} // signalled when a snapshot may be due

	mu            sync.Mutex
	total         int64 // the cost of all entries that this process has applied
	covered       int64 // the part of total that the newest snapshot contains
	snapshotBytes int64
	required      int64 // the part of total that a snapshot must contain, however cheap its replay is
}

func newReplayCost() *replayCost { return &replayCost{due: make(chan struct{}, 1)} }

// add counts an applied entry.
func (c *replayCost) add(bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total += entryCost + int64(bytes)
	if snapshotDue(c.total-c.covered, c.snapshotBytes) {
		wait.Wake(c.due)
	}
}

// requireSnapshot makes a snapshot due until one contains all entries so far.
func (c *replayCost) requireSnapshot() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.required = c.total
	wait.Wake(c.due)
}

// mark returns a function to call once the current state is in a snapshot of the given size.
func (c *replayCost) mark() func(snapshotBytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	total := c.total
	return func(snapshotBytes int64) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.covered, c.snapshotBytes = max(c.covered, total), snapshotBytes
	}
}

func (c *replayCost) isDue() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.covered < c.required || snapshotDue(c.total-c.covered, c.snapshotBytes)
}

// limitReplay writes a snapshot whenever one is due, until the node closes. Raft's
// own snapshots, by the number of entries, continue beside it.
func (n *Node) limitReplay() {
	cost := n.machine.cost
	delay := snapshotDelay
	for {
		select {
		case <-cost.due:
		case <-n.closing:
			return
		}
		select {
		case <-time.After(delay):
		case <-n.closing:
			return
		}
		delay = snapshotDelay
		if !cost.isDue() {
			continue
		}
		// Retry a failed snapshot after a longer delay. Raft logs the error, and [Node.Health] reports a full disk.
		if err := n.Snapshot(); err != nil && n.machine.haltedErr() == nil {
			delay = n.opts.SnapshotInterval
			wait.Wake(cost.due)
		}
	}
}

type countingSink struct {
	raft.SnapshotSink
	bytes int64
}

// Write implements io.Writer.
func (c *countingSink) Write(b []byte) (int, error) {
	n, err := c.SnapshotSink.Write(b)
	c.bytes += int64(n)
	return n, err
}
