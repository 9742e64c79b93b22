package state

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/internal/wait"
)

// maxTail limits how many truncated entries are remembered. An uncommitted tail is no longer
// than what a leader had in flight.
const maxTail = 4096

// keptTail remembers the entries that Raft truncates from its log until their replacements are
// stored.
//
// A follower whose log conflicts with the leader's deletes its tail and appends the leader's
// entries. If the append fails, as on a full disk, hashicorp/raft keeps its old last index. It
// then asks for the deleted entries, and rejects all new ones until it is restarted. keptTail
// writes the tail back when one of its entries is requested and the disk has space. The
// leader's next attempt then finds the same conflict and resolves it.
//
// Until the tail is back on disk, none of it is returned. A later leader with the same entries
// would otherwise be told that they are stored here. Losing them is safe, because they cannot
// have been committed. If this replica wins an election meanwhile, the tail is stored in the
// same write as its next entries.
type keptTail struct {
	raft.LogStore

	mu          wait.Mutex
	tail        []*raft.Log // the truncated entries in order, until the next successful write
	writeFailed bool        // a write has failed, so Raft believes that the tail is still stored
}

// DeleteRange deletes the entries from first to last, both included.
func (k *keptTail) DeleteRange(first, last uint64) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	end, err := k.lastIndex()
	if err != nil {
		return err
	}
	if last < end { // old entries, which a snapshot covers
		k.tail = slices.DeleteFunc(k.tail, func(e *raft.Log) bool { return e.Index <= last })
		return k.LogStore.DeleteRange(first, last)
	}
	k.tail = k.read(first, last)                     // the end of the log is being truncated
	k.writeFailed = k.writeFailed && len(k.tail) > 0 // the flag is never set without a tail to put back
	return k.LogStore.DeleteRange(first, last)
}

// read returns the entries from first to last, or nothing if there are too many or one cannot be read.
func (k *keptTail) read(first, last uint64) []*raft.Log {
	if last-first >= maxTail {
		return nil
	}
	var entries []*raft.Log
	for index := first; index <= last; index++ {
		e := k.missing(index)
		if e == nil {
			e = new(raft.Log)
			if k.LogStore.GetLog(index, e) != nil {
				return nil
			}
		}
		entries = append(entries, e)
	}
	return entries
}

// missing returns an entry that Raft believes is stored but that is not on disk, or nil.
func (k *keptTail) missing(index uint64) *raft.Log {
	if !k.writeFailed || len(k.tail) == 0 || index < k.tail[0].Index || index > k.tail[len(k.tail)-1].Index {
		return nil
	}
	return k.tail[index-k.tail[0].Index]
}

// StoreLog stores one entry.
func (k *keptTail) StoreLog(entry *raft.Log) error { return k.StoreLogs([]*raft.Log{entry}) }

// StoreLogs stores entries, preceded by any part of the kept tail that is missing on disk.
func (k *keptTail) StoreLogs(entries []*raft.Log) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.writeFailed && len(entries) > 0 {
		entries = append(k.before(entries[0].Index), entries...)
	}
	if err := k.LogStore.StoreLogs(entries); err != nil {
		k.writeFailed = len(k.tail) > 0
		return err
	}
	k.tail, k.writeFailed = nil, false
	return nil
}

// before returns the unwritten entries of the tail that precede the index next, or nil if they would leave a gap.
func (k *keptTail) before(next uint64) []*raft.Log {
	if k.missing(next-1) == nil {
		return nil
	}
	return slices.Clone(k.tail[:next-k.tail[0].Index])
}

// GetLog returns an entry. An entry of the kept tail is returned only if the tail can be written back to disk.
func (k *keptTail) GetLog(index uint64, entry *raft.Log) error {
	err := k.LogStore.GetLog(index, entry)
	if !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	e := k.missing(index)
	if e == nil {
		return err
	}
	if err := k.LogStore.StoreLogs(k.tail); err != nil {
		return fmt.Errorf("put back the end of the log, which was cut off: %w", err)
	}
	k.tail, k.writeFailed = nil, false
	*entry = *e
	return nil
}

// LastIndex returns the index that Raft believes is the last, or 0 for an empty log.
func (k *keptTail) LastIndex() (uint64, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.lastIndex()
}

func (k *keptTail) lastIndex() (uint64, error) {
	if k.writeFailed && len(k.tail) > 0 {
		return k.tail[len(k.tail)-1].Index, nil
	}
	return k.LogStore.LastIndex()
}
