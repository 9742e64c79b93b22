package state

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/federator/federator/internal/host/files"
)

// The files of a data directory.
const (
	logFile     = "raft.db"
	snapshotDir = "snapshots"
)

// retainSnapshots is how many snapshots stay on disk; the older one is used if the newer is corrupt.
const retainSnapshots = 2

type disk struct {
	log   *raftboltdb.BoltStore
	snaps *raft.FileSnapshotStore
}

// corruptionAdvice is the advice for a damaged file, with the lossless steps first.
const corruptionAdvice = "nothing was deleted. Check the disk for errors (dmesg), and put back a copy of the data directory if you have one. Otherwise, if other replicas of this region are running, run federator status there, move this data directory away, and join again with a new token. Restore a backup (federator restore FILE) only if no other replica is left"

// openDisk opens the log and the snapshots and checks that they can be used and
// fit together, because Raft itself would panic later.
func openDisk(dir string, log hclog.Logger) (*disk, error) {
	path := filepath.Join(dir, logFile)
	if err := checkLog(dir); err != nil {
		return nil, err
	}
	store, err := raftboltdb.New(raftboltdb.Options{
		Path: path, BoltOptions: &bbolt.Options{Timeout: time.Second},
	})
	if err != nil {
		return nil, openError("the Raft log", path, err)
	}
	snaps, err := raft.NewFileSnapshotStoreWithLogger(dir, retainSnapshots, log)
	if err != nil {
		return nil, errors.Join(openError("the snapshots", filepath.Join(dir, snapshotDir), err), store.Close())
	}
	d := &disk{log: store, snaps: snaps}
	if err := d.check(dir); err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return d, nil
}

func (d *disk) close() error { return d.log.Close() }

// openError explains why a file could not be opened, with the cause if it is known.
func openError(what, path string, err error) error {
	return fmt.Errorf("open %s: %w", what, cmp.Or(files.Explain(filepath.Dir(path), path, err), fmt.Errorf("%s: %w", path, err)))
}

// checkLog checks the log file. If a full disk prevented its initialization, it is created
// again. That is not done if there are snapshots, which prove that the log once had entries.
func checkLog(dir string) error {
	path := filepath.Join(dir, logFile)
	uninitialized, err := files.Unbegun(path)
	if err != nil {
		return openError("the Raft log", path, err)
	}
	if snapshots, _ := os.ReadDir(filepath.Join(dir, snapshotDir)); !uninitialized || len(snapshots) > 0 {
		return checkBolt(path)
	}
	if err := files.BeginAnew(path); err != nil {
		return openError("the Raft log", path, err)
	}
	return nil
}

// checkBolt walks every page of the log file, if there is one. A truncated file
// faults when it is read; that becomes an error here.
func checkBolt(path string) (err error) {
	info, statErr := os.Stat(path)
	if errors.Is(statErr, os.ErrNotExist) {
		return nil
	}
	if statErr != nil {
		return openError("the Raft log", path, statErr)
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = corruptFile(path, fmt.Errorf("%v", p))
		}
	}()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return damagedFile(path, err)
	}
	err = db.View(func(tx *bbolt.Tx) error { return readAllValues(tx, info.Size()) })
	if err != nil {
		err = corruptFile(path, err)
	}
	return errors.Join(err, db.Close())
}

func readAllValues(tx *bbolt.Tx, size int64) error {
	if tx.Size() > size {
		return fmt.Errorf("expected at least %d bytes, found %d", tx.Size(), size)
	}
	return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
		return b.ForEach(func(_, v []byte) error {
			_ = checksum(v) // only to touch every byte of the memory-mapped value
			return nil
		})
	})
}

// damagedFile returns the error for an unreadable file. It reports corruption unless there is
// another cause, such as missing permissions.
func damagedFile(path string, err error) error {
	if explained := files.Explain(filepath.Dir(path), path, err); explained != nil {
		return explained
	}
	return corruptFile(path, err)
}

func corruptFile(path string, err error) error {
	return ErrCorrupt.withf("%s is corrupt: %v; %s", path, err, corruptionAdvice)
}

// check returns an error unless a snapshot can be read and the log continues it.
func (d *disk) check(dir string) error {
	snapshotIndex, err := d.usableSnapshot(filepath.Join(dir, snapshotDir))
	if err != nil {
		return err
	}
	path := filepath.Join(dir, logFile)
	first, err := d.log.FirstIndex()
	if err != nil {
		return damagedFile(path, err)
	}
	last, err := d.log.LastIndex()
	if err != nil {
		return damagedFile(path, err)
	}
	if last == 0 {
		return nil
	}
	if first > snapshotIndex+1 {
		return corruptFile(filepath.Join(dir, snapshotDir), fmt.Errorf("the newest readable snapshot is at log index %d, but the log begins at %d", snapshotIndex, first))
	}
	for index := max(first, snapshotIndex+1); index <= last; index++ {
		if err := d.checkEntry(index); err != nil {
			return damagedFile(path, fmt.Errorf("log entry %d of %d: %w", index, last, err))
		}
	}
	return nil
}

func (d *disk) checkEntry(index uint64) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
	}()
	var entry raft.Log
	if err := d.log.GetLog(index, &entry); err != nil {
		return err
	}
	if entry.Index != index {
		return fmt.Errorf("its stored index is %d", entry.Index)
	}
	if entry.Type != raft.LogCommand {
		return nil
	}
	return verifyEnvelope(entry.Data)
}

// usableSnapshot returns the index of the newest snapshot that can be read, 0 if
// there is none. It is an error when there are some and none can.
func (d *disk) usableSnapshot(dir string) (uint64, error) {
	listed, err := d.snaps.List()
	if err != nil {
		return 0, fmt.Errorf("list the snapshots in %s: %w", dir, err)
	}
	var errs []error
	for _, meta := range listed {
		err := d.checkSnapshot(meta.ID)
		if err == nil {
			return meta.Index, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", filepath.Join(dir, meta.ID), err))
	}
	unlisted, err := unlistedSnapshots(dir, listed)
	if err != nil {
		return 0, err
	}
	errs = append(errs, unlisted...)
	if len(errs) > 0 {
		return 0, noSnapshotError(dir, errs)
	}
	return 0, nil
}

// noSnapshotError distinguishes a newer format and access problems from corruption.
func noSnapshotError(dir string, errs []error) error {
	all := errors.Join(errs...)
	if explained := files.Explain(dir, dir, all); explained != nil {
		return explained
	}
	if errors.Is(all, ErrFormat) {
		return ErrFormat.withf("no snapshot can be read: %v; nothing was deleted", all)
	}
	return ErrCorrupt.withf("no snapshot can be read: %v; %s", all, corruptionAdvice)
}

// checkSnapshot checks the whole file's checksum and its format.
func (d *disk) checkSnapshot(id string) error {
	_, source, err := d.snaps.Open(id)
	if err != nil {
		return err
	}
	defer source.Close()
	_, err = newFrameReader(source, magicSnapshot, "snapshot")
	return err
}

// unlistedSnapshots returns an error for each snapshot that Raft skips because it cannot read its metadata.
func unlistedSnapshots(dir string, listed []*raft.SnapshotMeta) ([]error, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("list the snapshots: %w", err)
	}
	known := map[string]bool{}
	for _, meta := range listed {
		known[meta.ID] = true
	}
	var out []error
	for _, e := range entries {
		if !e.IsDir() || strings.HasSuffix(e.Name(), ".tmp") || known[e.Name()] {
			continue
		}
		what := fmt.Errorf("%s: its meta.json cannot be read", filepath.Join(dir, e.Name()))
		if _, err := os.ReadFile(filepath.Join(dir, e.Name(), "meta.json")); err != nil {
			what = fmt.Errorf("%w: %w", what, err)
		}
		out = append(out, what)
	}
	return out, nil
}

func (d *disk) exists() (bool, error) { return raft.HasExistingState(d.log, d.log, d.snaps) }

// discardTransport encodes addresses for snapshots made offline.
func discardTransport() raft.Transport {
	_, t := raft.NewInmemTransport("offline")
	return t
}
