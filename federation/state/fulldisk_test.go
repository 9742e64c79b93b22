package state

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/smalldisk"
)

// A replica must start on a full disk, and have all its services once there is space. So its writes at startup must either fit
// into space that is already allocated, or be optional.
func TestFullDiskAllowsRestart(t *testing.T) {
	r := newTestRegion(t, keepDefaultOptions)
	dir := filepath.Join(t.TempDir(), "small")
	release, err := smalldisk.Make(dir, 4) // MiB
	if errors.Is(err, smalldisk.ErrUnavailable) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.stopAll(); _ = release() })
	r.dirs["a"] = dir
	startSingleReplica(t, r, withSnapshots(1))
	r.writeService(7) // the service s7 is only in the log, after the snapshot
	n := countServices(r.nodes["a"])
	r.stop("a")
	if err := smalldisk.Fill(dir); err != nil {
		t.Fatal(err)
	}
	a := r.start("a", noBootstrap)
	if err := smalldisk.Free(dir); err != nil {
		t.Fatal(err)
	}
	r.awaitServices(a, n)
}

// A first start on a full disk fails, and leaves an uninitialized log. That log must count neither as corrupt nor as used, so
// that the next start succeeds.
func TestFullDiskAtFirstStartIsRetried(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "small")
	release, err := smalldisk.Make(dir, 1) // MiB
	if errors.Is(err, smalldisk.ErrUnavailable) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	r := newRegion(t, keepDefaultOptions)
	defer func() { r.stopAll(); _ = release() }()
	r.dirs["a"] = dir
	if err := smalldisk.Fill(dir); err != nil {
		t.Fatal(err)
	}
	opts := r.options("a", withBootstrap)
	if n, err := Open(opts); err == nil || errors.Is(err, ErrCorrupt) {
		if n != nil {
			_ = n.Shutdown()
		}
		t.Fatalf("expected an error other than ErrCorrupt, found %v", err)
	}
	_ = opts.Stream.Close()
	if Used(dir) {
		t.Error("Used is true for an uninitialized log")
	}

	// The second start has space.
	if err := smalldisk.Free(dir); err != nil {
		t.Fatal(err)
	}
	r.start("a", withBootstrap)
	r.do(createUSWest())
	r.writeService(0)
	r.stop("a")
	if !Used(dir) {
		t.Error("Used is false for a log with entries")
	}
}

// With hashicorp/raft's pipelining, a follower that rejects one of several requests in flight never receives another entry. Here
// the requests to c are held back until its disk is full, so that it rejects them. It must catch up once there is space.
func TestFollowerCatchesUpAfterRejectingEntries(t *testing.T) {
	g := newValve()
	r := newTestRegion(t, func(o *Options) {
		o.Timing.Heartbeat = time.Second
		if o.RaftID == "c.dc" { // long timeouts keep c from starting an election while it receives nothing
			o.Timing.Heartbeat, o.Timing.Lease = pausedLeaderLease, pausedLeaderLease
			o.Stream = heldStream{o.Stream, g}
		}
	})
	dir := filepath.Join(t.TempDir(), "small")
	release, err := smalldisk.Make(dir, 4) // MiB
	if errors.Is(err, smalldisk.ErrUnavailable) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.reopen(); r.stopAll(); _ = release() })
	r.dirs["c"] = dir
	r.startThreeVoters()
	const before, meanwhile = 3, 8
	for i := range before {
		r.writeService(i)
	}
	c := r.nodes["c"]
	r.awaitServices(c, before)
	g.holdReads()
	for i := range meanwhile { // one request for each entry
		r.writeService(before + i)
	}
	if err := smalldisk.Fill(dir); err != nil {
		t.Fatal(err)
	}
	g.reopen()
	await.True(r.t, waitTimeout, "c to refuse entries", func() bool { return len(c.diskErrors.list()) > 0 })
	if err := smalldisk.Free(dir); err != nil {
		t.Fatal(err)
	}
	r.awaitServices(c, before+meanwhile)
}
