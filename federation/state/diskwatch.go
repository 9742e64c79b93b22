package state

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/internal/wait"
)

const (
	// probeEvery is how often a replica writes to its disk to find out whether it hangs. With hungAfter and
	// an election, a leader is replaced within ten seconds even if the region has nothing to write.
	probeEvery = 3 * time.Second
	// hungAfter is how long a disk that was fast may complete no write before it counts as hung.
	// maxHungAfter is that time for the slowest disk.
	hungAfter, maxHungAfter = 5 * time.Second, time.Minute
	// slowWrite is the latency from which a disk is reported as slow.
	slowWrite = time.Second
)

// diskWatch measures Raft's writes, and detects a disk that hangs.
//
// hashicorp/raft sends heartbeats from goroutines that never touch the disk. A leader whose disk hangs
// therefore stays the leader, and commits nothing. So the replica disconnects from Raft while its disk
// hangs, and the other replicas treat it like one that has crashed.
//
// A disk that is slow must not count as hung at every write. If all voters have such a disk, no leader
// would last. The limit therefore grows with the usual latency, which one long write does not change.
//
// A write also takes long if the process gets no CPU, so only running time is held against the disk.
type diskWatch struct {
	// observe receives the duration of each write.
	observe func(time.Duration)
	// changed is called when the disk begins or ceases to hang. It must not block, or call the diskWatch.
	changed     func(hung bool)
	beforeWrite func() // nil except in tests
	clock       *wait.Clock

	mu      sync.Mutex
	pending int // the writes in progress
	// lastProgress is when the last write ended, or when a write began on the idle disk.
	lastProgress time.Duration
	// alarm runs while writes are pending.
	alarm *time.Timer
	// recent holds how long the disk took for each of the last writes, without their wait for each other.
	recent [8]time.Duration
	next   int // the index in recent to overwrite next
	isHung bool
	// hung is closed while the disk hangs.
	hung chan struct{}
}

func newDiskWatch(clock *wait.Clock, observe func(time.Duration), changed func(hung bool)) *diskWatch {
	w := &diskWatch{observe: observe, changed: changed, clock: clock, hung: make(chan struct{})}
	w.alarm = time.AfterFunc(maxHungAfter, w.raiseAlarm)
	w.alarm.Stop()
	return w
}

func (w *diskWatch) measure(write func() error) error {
	defer w.clock.Watch(wait.IdleStep)()
	began := time.Now()
	w.begin()
	defer func() {
		w.end()
		w.observe(time.Since(began))
	}()
	if w.beforeWrite != nil {
		w.beforeWrite()
	}
	return write()
}

func (w *diskWatch) begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending++
	if w.pending == 1 {
		w.lastProgress = w.clock.Now()
		w.alarm.Reset(hungAfter)
	}
}

// waited returns how long the process has run since the disk last made progress. The caller holds the lock.
func (w *diskWatch) waited() time.Duration {
	return w.clock.Now() - w.lastProgress
}

func (w *diskWatch) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.recent[w.next] = w.waited()
	w.next = (w.next + 1) % len(w.recent)
	w.lastProgress = w.clock.Now()
	w.pending--
	w.alarm.Stop()
	if w.pending > 0 {
		w.alarm.Reset(hungAfter)
	}
	if w.isHung {
		w.isHung = false
		w.hung = make(chan struct{})
		w.changed(false)
	}
}

func (w *diskWatch) raiseAlarm() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pending == 0 || w.isHung {
		return // the state has changed since the timer fired
	}
	if left := w.limit() - w.waited(); left > 0 {
		w.alarm.Reset(left)
		return
	}
	w.isHung = true
	close(w.hung)
	w.changed(true)
}

// limit returns how long the disk may complete no write: three times its usual latency, within bounds. The caller holds the lock.
func (w *diskWatch) limit() time.Duration {
	return min(max(hungAfter, 3*w.secondLongest()), maxHungAfter)
}

func (w *diskWatch) secondLongest() time.Duration {
	sorted := w.recent
	slices.Sort(sorted[:])
	return sorted[len(sorted)-2]
}

// latency returns the second longest of the recent writes, so that a single outlier is ignored.
func (w *diskWatch) latency() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.secondLongest()
}

// stalled returns how long the pending writes have made no progress, or 0 if there are none.
func (w *diskWatch) stalled() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pending == 0 {
		return 0
	}
	return w.waited()
}

func (w *diskWatch) hangs() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.isHung
}

// whenHung returns a channel that is closed once the disk hangs.
func (w *diskWatch) whenHung() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.hung
}

// measuredLog passes the writes of the log through a diskWatch.
type measuredLog struct {
	raft.LogStore
	watch *diskWatch
}

// StoreLog stores one entry.
func (l measuredLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs stores entries.
func (l measuredLog) StoreLogs(entries []*raft.Log) error {
	return l.watch.measure(func() error { return l.LogStore.StoreLogs(entries) })
}

// DeleteRange deletes the entries from first to last, both included.
func (l measuredLog) DeleteRange(first, last uint64) error {
	return l.watch.measure(func() error { return l.LogStore.DeleteRange(first, last) })
}

// measuredStable passes the writes of the term and the vote through a diskWatch.
type measuredStable struct {
	raft.StableStore
	watch *diskWatch
}

// Set stores a value.
func (s measuredStable) Set(key, value []byte) error {
	return s.watch.measure(func() error { return s.StableStore.Set(key, value) })
}

// SetUint64 stores a number.
func (s measuredStable) SetUint64(key []byte, value uint64) error {
	return s.watch.measure(func() error { return s.StableStore.SetUint64(key, value) })
}

// probeDisk writes to the disk regularly, until the node closes. It uses a key that Raft does not read, and
// leaves most of a slow disk's time to Raft.
func (n *Node) probeDisk(store raft.StableStore) {
	for {
		select {
		case <-n.closing:
			return
		case <-time.After(min(max(probeEvery, 2*n.watch.latency()), maxHungAfter)):
		}
		if n.watch.stalled() == 0 { // probe only an idle disk; a pending write already tests it
			// Only the duration matters. A disk that refuses writes is reported when Raft has to write.
			_ = store.SetUint64([]byte("DiskProbe"), 1)
		}
	}
}

// diskChanged disconnects the replica from Raft while its disk hangs.
func (n *Node) diskChanged(hung bool) {
	n.stream.suspend(hung)
	n.leading.signal()
	if hung {
		n.opts.Logger.Error("the disk hangs; this replica leaves Raft until a write completes", "dir", n.opts.Dir)
	} else {
		n.opts.Logger.Info("the disk completes writes again; this replica rejoins Raft", "dir", n.opts.Dir)
	}
}

// DiskHung returns an error while the disk of the data directory completes no writes. The replica then takes
// no part in Raft: it does not lead, knows no leader, and receives no changes.
func (n *Node) DiskHung() error {
	if !n.watch.hangs() {
		return nil
	}
	return &Error{Code: "disk-hung", Message: fmt.Sprintf("the disk of %s hangs: a write has not completed for more than %s", n.opts.Dir, hungAfter)}
}

// diskSlow returns an error if the recent writes were slow.
func (n *Node) diskSlow() error {
	latency := n.watch.latency()
	if latency < slowWrite {
		return nil
	}
	return &Error{Code: "disk-slow", Message: fmt.Sprintf("writes to the disk of %s take %s", n.opts.Dir, latency.Round(100*time.Millisecond))}
}
