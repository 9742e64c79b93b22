package state

import (
	"bytes"
	"fmt"
	"io"
	"net/netip"
	"runtime"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
)

// putServices writes count services of ten endpoints, as a services file does.
func putServices(first, count int) *PutSets {
	cmd := &PutSets{Cluster: "west-1", Source: "file"}
	for i := first; i < first+count; i++ {
		s := set("west-1", "file", fmt.Sprint("s", i))
		for j := range 10 {
			address := netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), byte(j)})
			s.Endpoints = append(s.Endpoints, catalog.Endpoint{ID: address.String(), Address: address, Weight: 1})
		}
		cmd.Upserts = append(cmd.Upserts, s)
	}
	return cmd
}

// testLog drives a machine as Raft would.
type testLog struct {
	t     testing.TB
	m     *machine
	index uint64
}

func newLog(t testing.TB) *testLog {
	l := &testLog{t: t, m: newMachine(Protocol)}
	l.apply(l.entry(createUSWest()))
	return l
}

func (l *testLog) entry(cmd Command) *raft.Log {
	l.index++
	return &raft.Log{Index: l.index, Data: encodeEnvelope(l.t, Meta{ID: fmt.Sprint(l.index), Time: testTime}, cmd)}
}

func (l *testLog) apply(entry *raft.Log) {
	if result, ok := l.m.Apply(entry).(Result); !ok || result.Err() != nil {
		l.t.Fatalf("entry %d: %+v, %v", entry.Index, result, l.m.haltedErr())
	}
}

// allocated returns the fewest allocations and bytes among some runs, which leaves out the
// occasional growth of a map. prepare returns the function to measure.
func allocated(runs int, prepare func(run int) func()) (count, size uint64) {
	count, size = 1<<63, 1<<63
	for run := range runs {
		var before, after runtime.MemStats
		f := prepare(run)
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		count, size = min(count, after.Mallocs-before.Mallocs), min(size, after.TotalAlloc-before.TotalAlloc)
	}
	return count, size
}

// Allocated bytes stand for work. With 100 times the services and objects, one command may allocate at most twice as much.
func TestApplyCostIsIndependentOfStateSize(t *testing.T) {
	states := map[int]*testLog{}
	for _, size := range []int{10, 1000} {
		l := newLog(t)
		l.apply(l.entry(putServices(0, size)))
		for i := range size {
			l.apply(l.entry(&PutObject{ObjectKey: policy(fmt.Sprint("p", i)), Spec: spec("1")}))
		}
		states[size] = l
	}
	for name, command := range map[string]func(run int) Command{
		"service": func(run int) Command { return putSet("west-1", "file", "s1", fmt.Sprint("e", run)) },
		"object":  func(run int) Command { return &PutObject{ObjectKey: policy("p1"), Spec: spec(fmt.Sprint(run))} },
		"adoption": func(run int) Command {
			return &MergeObjects{Objects: []catalog.Object{object("adopted", "eu-central", uint64(run+1), testTime)}, Regions: allRegions}
		},
		"health": func(run int) Command {
			v := catalog.HealthVersion{Epoch: 1, Tenure: 1, Seq: uint64(run + 1)}
			change := catalog.HealthChange{Service: service("s2"), Endpoint: "10.0.2.0", Health: catalog.Health(run % 4), Version: v}
			return &FoldHealth{Cluster: "west-1", Owner: "a", UpTo: v, Changes: []catalog.HealthChange{change}}
		},
	} {
		bytesIn := func(l *testLog) uint64 {
			const runs = 20
			_, size := allocated(runs, func(run int) func() {
				entry := l.entry(command(run))
				return func() { l.apply(entry) }
			})
			return size
		}
		if small, large := bytesIn(states[10]), bytesIn(states[1000]); large > 2*small {
			t.Errorf("%s: %d bytes allocated among 1,000 services and objects, %d among 10", name, large, small)
		}
	}
}

// discardSink discards a snapshot.
type discardSink struct{ raft.SnapshotSink }

func (discardSink) Write(b []byte) (int, error) { return len(b), nil }
func (discardSink) Close() error                { return nil }

// The test simulates 200 MiB of log. A snapshot is due once the log since the last one reaches half a snapshot's size, so the
// snapshots add up to at most twice the log.
func TestSnapshotsLimitTheReplayAndWriteAtMostTwiceTheLog(t *testing.T) {
	for _, snapshotBytes := range []int64{0, 1 << 20, 100 << 20} {
		for _, entryBytes := range []int{200, 500_000} {
			c := newReplayCost()
			var written int64
			c.mark()(snapshotBytes) // records a snapshot of everything so far
			for c.total < 200<<20 {
				c.add(entryBytes)
				if c.isDue() {
					c.mark()(snapshotBytes)
					written += snapshotBytes
				}
				// A restart replays the part of the log that no snapshot covers. Less than minReplayCost never triggers a snapshot.
				if replay := c.total - c.covered; replay > max(minReplayCost, snapshotBytes/2) {
					t.Fatalf("snapshot of %d bytes: the replay costs %d", snapshotBytes, replay)
				}
			}
			if written > 2*c.total {
				t.Errorf("snapshot of %d bytes: %d bytes were written for a log of %d", snapshotBytes, written, c.total)
			}
		}
	}
}

// A restart replays the entries that no snapshot covers, which cost total - covered. An entry that is applied while a snapshot
// is being written is not covered by it. After a leader's snapshot is restored, nothing is left to replay.
func TestReplayCostCountsFromTheNewestSnapshot(t *testing.T) {
	l := newLog(t)
	snapshot, err := l.m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	snapshotBytes := int64(len(snapshotOf(t, l.m.state)))
	later := l.entry(putServices(0, 1))
	l.apply(later)
	if err := snapshot.Persist(discardSink{}); err != nil {
		t.Fatal(err)
	}
	c := l.m.cost
	costOfLaterEntry := entryCost + int64(len(later.Data))
	if got := c.total - c.covered; got != costOfLaterEntry {
		t.Errorf("cost of a replay: got %v, want %v", got, costOfLaterEntry)
	}
	if got := c.snapshotBytes; got != snapshotBytes {
		t.Errorf("size of the snapshot: got %v, want %v", got, snapshotBytes)
	}

	received := snapshotOf(t, l.m.state)
	if err := l.m.Restore(io.NopCloser(bytes.NewReader(received))); err != nil {
		t.Fatal(err)
	}
	if c.total != c.covered || c.snapshotBytes != int64(len(received)) {
		t.Errorf("after a restore of %d bytes, found the cost %d and a snapshot of %d bytes; want no cost and the same size",
			len(received), c.total-c.covered, c.snapshotBytes)
	}
}

// Raft itself takes a snapshot only after thousands of entries. Entries of 500 services must trigger one within 100 entries.
func TestSnapshotAfterFewLargeEntries(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	n := r.start("a", withBootstrap)
	r.do(createUSWest())
	const firstService, services = 0, 500
	for !n.machine.cost.isDue() && n.Stats().Snapshot == 0 {
		last := r.do(putServices(firstService, services))
		if last.Index > 100 {
			t.Fatal("no snapshot is due after 100 large entries")
		}
	}
	await.True(r.t, waitTimeout, "a snapshot", func() bool { return n.Stats().Snapshot > 0 })
	r.stop("a")
	if got := countServices(r.start("a", noBootstrap)); got != 500 {
		t.Errorf("the snapshot has %d services, want 500", got)
	}
}

// BenchmarkRestart decodes 200,000 endpoints from the log and from a snapshot.
func BenchmarkRestart(b *testing.B) {
	commands := 40
	if testing.Short() {
		commands = 1
	}
	l := newLog(b)
	var entries []*raft.Log
	for i := range commands {
		entries = append(entries, l.entry(putServices(500*i, 500)))
		l.apply(entries[i])
	}
	b.Run("replay", func(b *testing.B) {
		for b.Loop() {
			fresh := newLog(b)
			for _, entry := range entries {
				fresh.apply(entry)
			}
		}
	})
	snapshot := snapshotOf(b, l.m.state)
	b.Run("restore", func(b *testing.B) {
		for b.Loop() {
			if _, err := ReadSnapshot(bytes.NewReader(snapshot)); err != nil {
				b.Fatal(err)
			}
		}
	})
}
