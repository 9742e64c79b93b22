package state

import (
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// diskErrorRetention is the minimum time for which a disk error is reported after the last
// failure. On a full disk, small writes can succeed while large ones fail, so one success
// proves little. Waiting for an equally large write to succeed is no option, because there may
// never be one.
const diskErrorRetention = 30 * time.Second

// diskErrors tracks failed writes by operation, for [Node.Health]. An error is cleared when the operation has
// succeeded since, and has not failed for [diskErrorRetention].
type diskErrors struct {
	clock func() time.Time

	mu     sync.Mutex
	latest map[string]diskFailure
}

type diskFailure struct {
	err       error
	at        time.Time
	succeeded bool // a write has succeeded since the failure
}

func newDiskErrors(clock func() time.Time) *diskErrors {
	return &diskErrors{clock: clock, latest: map[string]diskFailure{}}
}

func (t *diskErrors) note(operation string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		t.latest[operation] = diskFailure{err: fmt.Errorf("%s: %w", operation, err), at: t.clock()}
		return
	}
	if last, ok := t.latest[operation]; ok {
		last.succeeded = true
		t.latest[operation] = last
	}
}

func (t *diskErrors) list() []error {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []error
	for _, operation := range slices.Sorted(maps.Keys(t.latest)) {
		last := t.latest[operation]
		if last.succeeded && t.clock().Sub(last.at) >= diskErrorRetention {
			delete(t.latest, operation)
			continue
		}
		out = append(out, last.err)
	}
	return out
}

// watchedLog notes failed writes of the log; Raft handles them (a leader steps down, a follower refuses the entries).
type watchedLog struct {
	raft.LogStore
	diskErrors *diskErrors
}

// StoreLog stores one entry.
func (w *watchedLog) StoreLog(entry *raft.Log) error { return w.StoreLogs([]*raft.Log{entry}) }

// StoreLogs stores entries.
func (w *watchedLog) StoreLogs(entries []*raft.Log) error {
	err := w.LogStore.StoreLogs(entries)
	w.diskErrors.note("write the Raft log", err)
	return err
}

// IsMonotonic passes on what the store says; see raft.MonotonicLogStore.
func (w *watchedLog) IsMonotonic() bool {
	m, ok := w.LogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// savingSnapshot is the operation under which a failed snapshot is recorded.
const savingSnapshot = "write a snapshot"

// watchedSnapshots records failures to create a snapshot; the state machine records later failures.
// It also records the Raft configuration of every snapshot that is opened, whether to restore
// it or to send it. A change of the voters must name that configuration's log index, whose entry may have been compacted.
type watchedSnapshots struct {
	raft.SnapshotStore
	diskErrors      *diskErrors
	onConfiguration func(index uint64)
}

// Open opens a snapshot.
func (w *watchedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, source, err := w.SnapshotStore.Open(id)
	if err == nil {
		w.onConfiguration(meta.ConfigurationIndex)
	}
	return meta, source, err
}

// Create begins a snapshot.
func (w *watchedSnapshots) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := w.SnapshotStore.Create(v, index, term, c, at, t)
	if err != nil {
		w.diskErrors.note(savingSnapshot, err)
	}
	return sink, err
}

// stableRetry is how long a failed write of the term or vote waits.
const stableRetry = 200 * time.Millisecond

// watchedStable writes the term and the vote. Raft panics if that fails, so on a full disk it
// retries until there is space. This replica neither votes nor leads meanwhile, and the other
// replicas continue.
type watchedStable struct {
	raft.StableStore
	diskErrors *diskErrors
	closed     <-chan struct{}
}

// Set stores a value.
func (w *watchedStable) Set(key, value []byte) error {
	return w.retryUntilWritten(func() error { return w.StableStore.Set(key, value) })
}

// SetUint64 stores a number.
func (w *watchedStable) SetUint64(key []byte, value uint64) error {
	return w.retryUntilWritten(func() error { return w.StableStore.SetUint64(key, value) })
}

func (w *watchedStable) retryUntilWritten(write func() error) error {
	for {
		err := write()
		w.diskErrors.note("write the Raft term or vote", err)
		if err == nil {
			return nil
		}
		select {
		case <-w.closed:
			// Returning the error would make Raft panic while it is being shut down;
			// its goroutine ends here instead, and its deferred functions run.
			runtime.Goexit()
		case <-time.After(stableRetry):
		}
	}
}
