package state

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// failingLog is a log whose writes can be made to fail, as on a full disk.
type failingLog struct {
	raft.LogStore
	full bool
}

func (c *failingLog) StoreLog(e *raft.Log) error { return c.StoreLogs([]*raft.Log{e}) }

func (c *failingLog) StoreLogs(entries []*raft.Log) error {
	if c.full {
		return errNoRoom
	}
	return c.LogStore.StoreLogs(entries)
}

func entry(index, term uint64) *raft.Log {
	return &raft.Log{Index: index, Term: term, Type: raft.LogNoop}
}

// follower starts a Raft follower, and returns a transport with which the test acts as its leader.
func follower(t *testing.T, log raft.LogStore) *raft.InmemTransport {
	t.Helper()
	config := raft.DefaultConfig()
	config.LocalID = "follower"
	config.Logger = hclog.New(&hclog.LoggerOptions{Output: io.Discard})
	config.HeartbeatTimeout, config.ElectionTimeout = time.Hour, time.Hour
	_, own := raft.NewInmemTransport("follower")
	_, leader := raft.NewInmemTransport("leader")
	leader.Connect("follower", own)
	stable, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	servers := raft.Configuration{Servers: []raft.Server{{ID: "follower", Address: "follower"}, {ID: "leader", Address: "leader"}}}
	if err := raft.BootstrapCluster(config, log, stable, snapshots, own, servers); err != nil {
		t.Fatal(err)
	}
	r, err := raft.NewRaft(config, &raft.MockFSM{}, log, stable, snapshots, own)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Shutdown().Error(); err != nil {
			t.Error(err)
		}
		_ = own.Close()
		_ = leader.Close()
	})
	return leader
}

// header holds the leader's term, and the index and term of the entry before the new ones.
type header struct{ term, prevIndex, prevTerm uint64 }

// send asks the follower to append entries after the given index and term, and reports whether it did.
func send(t *testing.T, leader *raft.InmemTransport, h header, entries ...*raft.Log) bool {
	t.Helper()
	var answer raft.AppendEntriesResponse
	err := leader.AppendEntries("follower", "follower", &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")},
		Term:      h.term, PrevLogEntry: h.prevIndex, PrevLogTerm: h.prevTerm, Entries: entries,
	}, &answer)
	if err != nil {
		t.Fatal(err)
	}
	return answer.Success
}

// If Raft truncates its log and the next write fails, it believes that it still has the truncated entries. keptTail therefore keeps
// them in memory.
//
// The leader of term 2 sends the entries 2 to 4. The leader of term 3 replaces them from entry 3 on, while the disk is full. Without
// keptTail, the follower rejects entries even after the disk has space again. The arguments of entry are the index and the term.
func TestKeptTailLetsFollowerRecoverFromFullDisk(t *testing.T) {
	for name, c := range map[string]struct {
		wrap         func(raft.LogStore) raft.LogStore
		wantRecovery bool
	}{
		"without keptTail": {wrap: func(s raft.LogStore) raft.LogStore { return s }, wantRecovery: false},
		"with keptTail":    {wrap: func(s raft.LogStore) raft.LogStore { return &keptTail{LogStore: s} }, wantRecovery: true},
	} {
		t.Run(name, func(t *testing.T) {
			disk := &failingLog{LogStore: raft.NewInmemStore()}
			log := c.wrap(disk)
			leader := follower(t, log)
			if !send(t, leader, header{term: 2, prevIndex: 1, prevTerm: 1}, entry(2, 2), entry(3, 2), entry(4, 2)) {
				t.Fatal("expected the follower to take the first entries")
			}
			disk.full = true
			if send(t, leader, header{term: 3, prevIndex: 2, prevTerm: 2}, entry(3, 3)) {
				t.Fatal("expected the follower to refuse what it cannot store")
			}
			if send(t, leader, header{term: 3, prevIndex: 2, prevTerm: 2}, entry(3, 3)) {
				t.Fatal("expected it to refuse it again")
			}
			disk.full = false
			if got := send(t, leader, header{term: 3, prevIndex: 2, prevTerm: 2}, entry(3, 3), entry(4, 3)); got != c.wantRecovery {
				t.Fatalf("with room again, took the entries: %v, want %v", got, c.wantRecovery)
			}
			if c.wantRecovery {
				expectLastEntries(t, disk, entry(3, 3), entry(4, 3))
			}
		})
	}
}

// expectLastEntries checks the last entries of a log.
func expectLastEntries(t *testing.T, log raft.LogStore, want ...*raft.Log) {
	t.Helper()
	for _, w := range want {
		var e raft.Log
		if err := log.GetLog(w.Index, &e); err != nil || e.Term != w.Term {
			t.Errorf("entry %d: term %d, %v; want term %d", w.Index, e.Term, err, w.Term)
		}
	}
	if last, err := log.LastIndex(); err != nil || last != want[len(want)-1].Index {
		t.Errorf("last entry %d, %v; want %d", last, err, want[len(want)-1].Index)
	}
}

// truncatedLog returns a log that had the entries 1 to 4 of term 1. Entries 3 and 4 were truncated, and the next write has failed.
func truncatedLog(t *testing.T) (*keptTail, *failingLog) {
	t.Helper()
	disk := &failingLog{LogStore: raft.NewInmemStore()}
	log := &keptTail{LogStore: disk}
	if err := log.StoreLogs([]*raft.Log{entry(1, 1), entry(2, 1), entry(3, 1), entry(4, 1)}); err != nil {
		t.Fatal(err)
	}
	if err := log.DeleteRange(3, 4); err != nil {
		t.Fatal(err)
	}
	disk.full = true
	if log.StoreLog(entry(3, 2)) == nil {
		t.Fatal("expected the write to fail on the full disk")
	}
	disk.full = false
	return log, disk
}

// If Raft truncates its log and the next write fails, it believes that it still has the truncated entries. keptTail therefore keeps
// them in memory.
//
// Entries 3 and 4 are only in memory. Reading one writes both back to the disk, and fails if that is impossible.
// The arguments of entry are the index and the term.
func TestKeptTailIsRestoredOnRead(t *testing.T) {
	log, disk := truncatedLog(t)
	expectLastEntries(t, disk, entry(2, 1))
	disk.full = true
	if err := log.GetLog(3, &raft.Log{}); !errors.Is(err, errNoRoom) {
		t.Fatalf("expected the read to fail while the entry cannot be written back, found %v", err)
	}
	if last, err := log.LastIndex(); err != nil || last != 4 {
		t.Errorf("expected the log to end where Raft believes it to, at 4, found %d, %v", last, err)
	}
	disk.full = false
	expectLastEntries(t, log, entry(3, 1), entry(4, 1))
	expectLastEntries(t, disk, entry(3, 1), entry(4, 1))
}

// Raft believes that it still has truncated entries if the write that should replace them fails. That has already happened to entries 3
// and 4 of term 1. When it happens to entry 2 as well, all three must be readable. The arguments of entry are the index and the term.
func TestKeptTailGrowsWithSecondTruncation(t *testing.T) {
	log, disk := truncatedLog(t)
	if err := log.DeleteRange(2, 4); err != nil { // the next leader's log diverges earlier
		t.Fatal(err)
	}
	disk.full = true
	if log.StoreLog(entry(2, 3)) == nil {
		t.Fatal("expected the write to fail on the full disk")
	}
	disk.full = false
	expectLastEntries(t, log, entry(2, 1), entry(3, 1), entry(4, 1))
}

// If Raft truncates its log and the next write fails, it believes that it still has the truncated entries. keptTail therefore keeps
// them in memory.
//
// Entries 3 and 4 are only in memory. Appending entry 5 must store them too, or the log would have a gap.
// The arguments of entry are the index and the term.
func TestKeptTailIsStoredBeforeNewEntries(t *testing.T) {
	log, disk := truncatedLog(t)
	if err := log.StoreLog(entry(5, 3)); err != nil {
		t.Fatal(err)
	}
	expectLastEntries(t, disk, entry(3, 1), entry(4, 1), entry(5, 3))
}

// If Raft truncates its log and the next write fails, it believes that it still has the truncated entries. keptTail therefore keeps
// them in memory.
//
// Entries 3 and 4 of term 1 were truncated, and are only in memory. Once entry 3 of term 2 is stored, both must be forgotten.
// The arguments of entry are the index and the term.
func TestKeptTailIsDroppedWhenReplaced(t *testing.T) {
	log, disk := truncatedLog(t)
	if err := log.StoreLog(entry(3, 2)); err != nil {
		t.Fatal(err)
	}
	expectLastEntries(t, disk, entry(3, 2))
	expectLastEntries(t, log, entry(3, 2))
	if err := log.GetLog(4, &raft.Log{}); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("expected entry 4 to be gone, found %v", err)
	}
}

// If Raft truncates its log and the next write fails, it believes that it still has the truncated entries. keptTail therefore keeps
// them in memory.
//
// Entries 3 and 4 were truncated, and are only in memory. They must not be written back with an entry that does not follow them.
func TestKeptTailLeavesNoGapBeforeSnapshot(t *testing.T) {
	log, disk := truncatedLog(t)
	if err := log.StoreLog(entry(100, 2)); err != nil { // after a snapshot up to 99
		t.Fatal(err)
	}
	if err := disk.GetLog(3, &raft.Log{}); err == nil {
		t.Error("entry 3 was stored with a hole behind it")
	}
}

// If Raft truncates its log and the next write fails, it believes that it still has the truncated entries. keptTail therefore keeps
// them in memory.
//
// Entries 3 and 4 of term 1 were truncated, and are only in memory. Compacting the log up to entry 3 must keep entry 4, which is then
// written to disk together with entry 5. The arguments of entry are the index and the term.
func TestKeptTailIgnoresCompaction(t *testing.T) {
	log, disk := truncatedLog(t)
	if err := log.DeleteRange(1, 3); err != nil {
		t.Fatal(err)
	}
	expectLastEntries(t, log, entry(4, 1))
	if err := log.StoreLog(entry(5, 2)); err != nil {
		t.Fatal(err)
	}
	expectLastEntries(t, disk, entry(4, 1), entry(5, 2))
}
