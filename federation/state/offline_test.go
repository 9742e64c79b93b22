package state

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	bolt "go.etcd.io/bbolt"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
)

// withSnapshots is a number of snapshots, each of which adds one service.
type withSnapshots int

// startSingleReplica starts the replica "a" with a token and a policy. For each of the snapshots, it first writes one more service.
func startSingleReplica(t *testing.T, r *testRegion, snapshots withSnapshots) {
	t.Helper()
	n := r.start("a", withBootstrap)
	r.do(createUSWest())
	r.do(&CreateToken{ID: "t", Hash: sha256Of("s"), Purpose: "join", Expires: time.Now().Add(time.Hour)})
	r.do(&PutObject{ObjectKey: policy("default"), Spec: spec("1")})
	for i := range int(snapshots) {
		r.writeService(i)
		if err := n.Snapshot(); err != nil {
			t.Fatal(err)
		}
	}
}

// All three voters stop, and b is recovered from its disk. It must lead alone, keep the services, drop the tokens and the other
// replicas, and publish again once it has a new epoch.
func TestRecoverAfterQuorumLoss(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	r.startThreeVoters()
	for i := range 5 {
		r.writeService(i)
	}
	r.do(&CreateToken{ID: "t", Hash: sha256Of("s"), Purpose: "join", Expires: time.Now().Add(time.Hour)})
	r.awaitServices(r.nodes["b"], 5)
	for _, name := range []string{"a", "b", "c"} {
		r.stop(name)
	}
	about, err := Recover(r.dirs["b"], OfflineOptions{RaftID: "b.db"}) // a Raft ID is NAME.DISK
	if err != nil || !about.NeedsEpoch || about.Region != "us-west" {
		t.Fatalf("got %+v, %v; want us-west, waiting for an epoch", about, err)
	}
	b := r.start("b", noBootstrap)
	await.True(r.t, waitTimeout, "b leads alone", b.IsLeader)
	if _, ok := b.Export(); ok {
		t.Fatal("it publishes without a new epoch")
	}
	if err := b.Health(); len(err) == 0 {
		t.Fatal("Health does not report the missing epoch")
	}
	r.writeService(5) // a sixth service: local writes need no new epoch
	b.Read(func(s *State) {
		if len(s.Sets()) != 6 || len(s.Replicas()) != 1 || s.Replica("b") == nil || len(s.Tokens()) != 0 {
			t.Errorf("got %d sets, %d replicas and %d tokens, want all 6 sets, only replica b and no token",
				len(s.Sets()), len(s.Replicas()), len(s.Tokens()))
		}
	})
	// The region issues itself the epoch after its first. Founder and Attempt only identify this recovery, so any values work.
	issued, err := Value[Issued](r.do(&NextEpoch{Region: "us-west", Founder: "fb", Attempt: "1"}))
	if err != nil {
		t.Fatal(err)
	}
	r.do(&SetEpoch{Epoch: issued.Epoch})
	if snap, ok := b.Export(); !ok || snap.Version.Epoch != 2 {
		t.Fatalf("got version %v and published = %v, want epoch 2 to be published", snap.Version, ok)
	}
	// A replica joins again under its old name, with an empty disk.
	delete(r.dirs, "c")
	r.start("c", noBootstrap)
	r.do(&AdmitReplica{replica("c", "west-c")})
	r.awaitServices(r.nodes["c"], 6)
}

// Replica b is recovered. Together with one more running voter of the three it would have a quorum, so recovery is then refused.
func TestRecoverIfLostRefusesLiveQuorum(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	r.startThreeVoters()
	r.writeService(0)
	r.awaitServices(r.nodes["b"], 1)
	for _, name := range []string{"a", "b", "c"} {
		r.stop(name)
	}
	for _, tt := range []struct {
		running string // the one-letter names of the other voters that are running
		refused bool
	}{
		{running: "ac", refused: true},
		{running: "c", refused: true},
		{running: "", refused: false},
	} {
		asked := ""
		// A Raft ID is NAME.DISK. The callback reports whether a voter is running.
		_, err := RecoverIfLost(r.dirs["b"], OfflineOptions{RaftID: "b.db"}, func(voter *catalog.Replica) bool {
			asked += voter.Name
			return strings.Contains(tt.running, voter.Name)
		})
		if refused := errors.Is(err, &Error{Code: "quorum-runs"}); refused != tt.refused || !refused && err != nil {
			t.Errorf("while %q of the others run: expected refused %v, found %v", tt.running, tt.refused, err)
		}
		if asked != "ac" && asked != "ca" {
			t.Errorf("expected that a and c are asked, found %q", asked)
		}
	}
}

// Recover fails on an empty directory, and for a replica that the stored state does not list.
func TestRecoveryNeedsAState(t *testing.T) {
	if _, err := Recover(t.TempDir(), OfflineOptions{RaftID: "a.da"}); err == nil { // a Raft ID is NAME.DISK
		t.Fatal("an empty directory was recovered")
	}
	r := newTestRegion(t, keepDefaultOptions)
	startSingleReplica(t, r, withSnapshots(0))
	r.stop("a")
	if _, err := Recover(r.dirs["a"], OfflineOptions{RaftID: "unregistered.x"}); err == nil {
		t.Fatal("a replica that is not registered recovered the region")
	}
	r.start("a", noBootstrap) // the failed recovery has changed nothing
	r.writeService(0)         // fails the test unless the region can commit a service
}

// The backup has two services, a token and a policy. It is restored, without its objects, as the new replica n. A directory in
// use and a truncated archive are refused.
func TestBackupRestoresARegionOnANewMachine(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	startSingleReplica(t, r, withSnapshots(2)) // replica a of us-west writes one service for each snapshot
	var archive bytes.Buffer
	m, err := r.nodes["a"].Backup(context.Background(), &archive)
	if err != nil || m.Region != "us-west" || m.Index == 0 {
		t.Fatalf("got %+v, %v; want the manifest of us-west with a log index", m, err)
	}
	fresh := replica("n", "west-1")
	opts := OfflineOptions{RaftID: "n.dn", Replica: &fresh} // a Raft ID is NAME.DISK
	if _, err := Restore(r.dirs["a"], bytes.NewReader(archive.Bytes()), opts); !errors.Is(err, ErrFounded) {
		t.Fatalf("a directory in use was overwritten: %v", err)
	}
	dir := t.TempDir()
	cut := archive.Bytes()[:archive.Len()-9]
	if _, err := Restore(dir, bytes.NewReader(cut), opts); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("a truncated archive: got %v, want ErrCorrupt", err)
	}
	if _, err := Restore(dir, bytes.NewReader(archive.Bytes()), opts); err != nil {
		t.Fatal(err)
	}
	r.stop("a")
	r.dirs["n"] = dir
	n := r.start("n", noBootstrap)
	await.True(r.t, waitTimeout, "it leads", n.IsLeader)
	n.Read(func(s *State) {
		about := s.About()
		if got := len(s.Sets()); got != 2 {
			t.Errorf("sets: got %v, want 2", got)
		}
		if got := len(s.Replicas()); got != 1 {
			t.Errorf("replicas: got %v, want 1", got)
		}
		if len(s.Tokens()) != 0 {
			t.Errorf("got %d tokens, want none", len(s.Tokens()))
		}
		if !about.ObjectsSuspect || !about.NeedsEpoch {
			t.Errorf("got %+v, want a region that waits for objects and an epoch", about)
		}
	})

	// The restored region accepts writes, and keeps them over a restart.
	r.writeService(2) // the third service
	r.do(&SetEpoch{Epoch: 2})
	r.stop("n")
	r.awaitServices(r.start("n", noBootstrap), 3)
}

func reopen(t *testing.T, r *testRegion) (*Node, error) {
	t.Helper()
	opts := r.options("a", noBootstrap)
	n, err := Open(opts)
	if err != nil {
		_ = opts.Stream.Close()
	}
	return n, err
}

// listing is the names and sizes of all files, to see that nothing was deleted.
func listing(t *testing.T, dir string) map[string]int64 {
	t.Helper()
	out := map[string]int64{}
	err := filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			out[path] = info.Size()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// Each case damages a stopped replica's files. The log is compacted, so the snapshots are needed too. Open must name the damaged
// file and the remedy, and leave all files as they are.
func TestOpenReportsDamageAndDeletesNothing(t *testing.T) {
	truncate := func(t *testing.T, path string) {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(path, info.Size()/2); err != nil {
			t.Fatal(err)
		}
	}
	damageSnapshots := func(t *testing.T, dir, name string, damage func(*testing.T, string)) {
		files, err := filepath.Glob(filepath.Join(dir, snapshotDir, "*", name))
		if err != nil || len(files) == 0 {
			t.Fatalf("no %s: %v", name, err)
		}
		for _, f := range files {
			damage(t, f)
		}
	}
	for name, tc := range map[string]struct {
		damage   func(t *testing.T, dir string)
		wantFile string
	}{
		"log overwritten": {func(t *testing.T, dir string) {
			if err := os.WriteFile(filepath.Join(dir, logFile), bytes.Repeat([]byte("garbage!"), 8192), 0o600); err != nil {
				t.Fatal(err)
			}
		}, logFile},
		"log truncated": {func(t *testing.T, dir string) { // to its first three pages, two of them meta
			if err := os.Truncate(filepath.Join(dir, logFile), int64(3*os.Getpagesize())); err != nil {
				t.Fatal(err)
			}
		}, logFile},
		"log emptied": {func(t *testing.T, dir string) {
			truncate(t, filepath.Join(dir, logFile))
			_ = os.Truncate(filepath.Join(dir, logFile), 100)
		}, logFile},
		"log bit flipped":         {func(t *testing.T, dir string) { flipEntry(t, filepath.Join(dir, logFile)) }, logFile},
		"all snapshots cut":       {func(t *testing.T, dir string) { damageSnapshots(t, dir, "state.bin", truncate) }, snapshotDir},
		"all snapshots' meta cut": {func(t *testing.T, dir string) { damageSnapshots(t, dir, "meta.json", truncate) }, snapshotDir},
		"snapshots removed": {func(t *testing.T, dir string) {
			if err := os.RemoveAll(filepath.Join(dir, snapshotDir)); err != nil {
				t.Fatal(err)
			}
		}, snapshotDir},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTestRegion(t, func(o *Options) { o.TrailingLogs = 1 })
			startSingleReplica(t, r, withSnapshots(2))
			r.writeService(7)
			r.stop("a")
			tc.damage(t, r.dirs["a"])
			before := listing(t, r.dirs["a"])
			n, err := reopen(t, r)
			if err == nil {
				_ = n.Shutdown()
				t.Fatal("Open succeeded, want ErrCorrupt")
			}
			if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), tc.wantFile) || !strings.Contains(err.Error(), "join again") {
				t.Fatalf("got %v, want ErrCorrupt with the damaged file and the remedy", err)
			}
			for path, size := range listing(t, r.dirs["a"]) {
				if was, ok := before[path]; ok && was != size {
					t.Errorf("%s was changed", path)
				}
			}
			if len(listing(t, r.dirs["a"])) < len(before) {
				t.Error("something was deleted")
			}
		})
	}
}

// flipEntry changes one byte of the last log entry, which must be the write of service s7.
func flipEntry(t *testing.T, path string) {
	t.Helper()
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		b := tx.Bucket([]byte("logs"))
		k, v := b.Cursor().Last()
		bad := bytes.Replace(v, []byte("s7"), []byte("s8"), 1)
		if bytes.Equal(bad, v) {
			t.Fatal("the last entry is not the command")
		}
		return b.Put(bytes.Clone(k), bad)
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}

// The newest snapshot is truncated. The older snapshot and the log must still give all three services.
func TestOpenFallsBackToOlderSnapshot(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	startSingleReplica(t, r, withSnapshots(3))
	r.stop("a")
	dirs, err := filepath.Glob(filepath.Join(r.dirs["a"], snapshotDir, "*", "state.bin"))
	if err != nil || len(dirs) != retainSnapshots {
		t.Fatalf("got the snapshots %v, %v; want retainSnapshots of them", dirs, err)
	}
	newest := dirs[len(dirs)-1]
	if err := os.Truncate(newest, 40); err != nil {
		t.Fatal(err)
	}
	r.awaitServices(r.start("a", noBootstrap), 3)
}

func TestOpenRejectsDirectoryInUse(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	startSingleReplica(t, r, withSnapshots(0))
	if _, err := reopen(t, r); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Fatalf("got %v, want an error that says that the directory is in use", err)
	}
}

// An error is reported until a write has succeeded and 30 seconds (diskErrorRetention) have passed since the last failure.
func TestDiskErrorsClearAfterRetention(t *testing.T) {
	now := time.Unix(1000, 0)
	tracker := newDiskErrors(func() time.Time { return now })
	log := &watchedLog{LogStore: &nearlyFullLog{maxBytes: 100}, diskErrors: tracker}
	write := func(size int) { _ = log.StoreLog(&raft.Log{Data: make([]byte, size)}) }
	steps := []struct {
		name      string
		after     time.Duration
		size      int // the size of the entry to write, or 0 for no write
		wantError bool
	}{
		{name: "a small entry finds room", after: 0, size: 10, wantError: false},
		{name: "a large entry fails", after: 0, size: 1000, wantError: true},
		{name: "a small entry does not clear the error", after: time.Second, size: 10, wantError: true},
		{name: "shortly before the time is up", after: 28 * time.Second, size: 0, wantError: true},
		{name: "a large one fails once more", after: 0, size: 1000, wantError: true},
		{name: "the retention starts again", after: 29 * time.Second, size: 10, wantError: true},
		{name: "nothing failed for long", after: time.Second, size: 0, wantError: false},
		{name: "the large one fails again", after: 0, size: 1000, wantError: true},
		{name: "no write for an hour", after: time.Hour, size: 0, wantError: true},
		{name: "a successful write clears the error", after: 0, size: 10, wantError: false},
	}
	for _, s := range steps {
		now = now.Add(s.after)
		if s.size > 0 {
			write(s.size)
		}
		if got := tracker.list(); (len(got) == 1 && errors.Is(got[0], errNoRoom)) != s.wantError || len(got) > 1 {
			t.Errorf("%s: expected a disk error: %v, found %v", s.name, s.wantError, got)
		}
	}
}

var errNoRoom = errors.New("no space left on device")

// nearlyFullLog is a log on a nearly full disk, where only small writes succeed.
type nearlyFullLog struct {
	raft.LogStore
	maxBytes int
}

func (r *nearlyFullLog) StoreLogs(entries []*raft.Log) error {
	if len(entries[0].Data) > r.maxBytes {
		return errNoRoom
	}
	return nil
}

// Raft panics if it cannot store its term. So watchedStable must retry until the write succeeds, and only report the failures.
func TestWatchedStableRetriesOnFullDisk(t *testing.T) {
	full := errNoRoom
	now := time.Unix(1000, 0)
	tracker := newDiskErrors(func() time.Time { return now })
	w := &watchedStable{StableStore: &flakyStore{fails: 2, err: full}, diskErrors: tracker, closed: make(chan struct{})}
	if err := w.SetUint64([]byte("CurrentTerm"), 3); err != nil {
		t.Fatal(err)
	}
	if got := tracker.list(); len(got) != 1 || !errors.Is(got[0], full) { // failures of the same operation share one entry
		t.Errorf("expected the two failures to show, found %v", got)
	}
	now = now.Add(diskErrorRetention)
	if len(tracker.list()) != 0 {
		t.Error("a disk error is still reported after it has cleared")
	}
	// At shutdown, a write that still fails must end its goroutine instead of returning the error.
	closed := make(chan struct{})
	close(closed)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		w := &watchedStable{StableStore: &flakyStore{fails: 1 << 30, err: full}, diskErrors: tracker, closed: closed}
		_ = w.Set([]byte("k"), nil)
		t.Error("it returned to Raft, which would panic")
	}()
	<-ended
}

// flakyStore fails the first writes.
type flakyStore struct {
	fails int
	err   error
}

func (f *flakyStore) write() error {
	if f.fails > 0 {
		f.fails--
		return f.err
	}
	return nil
}
func (f *flakyStore) Set([]byte, []byte) error         { return f.write() }
func (f *flakyStore) SetUint64([]byte, uint64) error   { return f.write() }
func (f *flakyStore) Get([]byte) ([]byte, error)       { return nil, nil }
func (f *flakyStore) GetUint64([]byte) (uint64, error) { return 0, nil }
