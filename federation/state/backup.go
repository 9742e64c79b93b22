package state

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/internal/brief"
)

// Manifest describes a backup.
type Manifest struct {
	TrustDomain string          `json:"trustDomain"`
	Region      string          `json:"region"`
	Authority   bool            `json:"authority,omitempty"`
	Version     catalog.Version `json:"version"`
	Protocol    int             `json:"protocol"`
	// Index is the Raft log index at which the backup was taken.
	Index uint64    `json:"index"`
	Taken time.Time `json:"taken"`
	// Unconfirmed are the objects that [Restore] has marked as such. It is not stored.
	Unconfirmed []*catalog.Object `json:"-"`
}

func writeBackup(w io.Writer, s *State, now time.Time) (Manifest, error) {
	if s.about.Epoch == 0 { // the region has not been created yet
		return Manifest{}, ErrNotFounded
	}
	m := Manifest{
		TrustDomain: s.about.TrustDomain, Region: s.about.Region, Authority: s.about.Authority,
		Version: s.Version(), Protocol: s.about.Protocol, Index: s.applied, Taken: now.UTC().Round(0),
	}
	f := newFrameWriter(w, magicBackup)
	f.put("manifest", m)
	s.write(f)
	if err := f.close(); err != nil {
		return m, fmt.Errorf("write the backup of region %s: %w", m.Region, err)
	}
	return m, nil
}

// ReadBackup reads and checks a whole archive.
func ReadBackup(r io.Reader) (Manifest, *State, error) {
	var m Manifest
	f, err := newFrameReader(r, magicBackup, "backup")
	if err != nil {
		return m, nil, err
	}
	first, err := f.next()
	if err != nil {
		return m, nil, backupError(err)
	}
	if first.Kind != "manifest" || strictJSON(first.Value, &m) != nil {
		return m, nil, ErrCorrupt.withf("backup: expected the manifest first, found %q", brief.Prefix(first.Kind, 64))
	}
	s, err := readState(f)
	if err != nil {
		return m, nil, backupError(err)
	}
	if m.Region != s.about.Region || m.Version != s.Version() || s.about.Epoch == 0 {
		return m, nil, ErrCorrupt.withf("backup: the manifest (region %q, version %s) and the state (region %q, version %s) differ", m.Region, m.Version, s.about.Region, s.Version())
	}
	if s.about.Protocol > Protocol {
		return m, nil, ErrFormat.withf("the backup needs protocol %d, this build understands %d: use a newer federator", s.about.Protocol, Protocol)
	}
	return m, s, nil
}

func backupError(err error) error {
	if errors.Is(err, io.EOF) {
		return ErrCorrupt.withf("the backup is empty")
	}
	return fmt.Errorf("backup: %w", err)
}

// OfflineOptions configure the recovery or restore of a region.
type OfflineOptions struct {
	// RaftID identifies the replica that becomes the region's only member.
	RaftID string
	// Replica is the record of a replica that is not registered in the state, as when a region
	// is restored on a new machine. Optional.
	Replica *catalog.Replica
	// MayLackDeletions says that the other regions may have forgotten deletions that the backup lacks. [Restore] then marks its
	// objects as unconfirmed.
	MayLackDeletions bool
	// Note is the entry for the audit log. Its Seq is set automatically.
	Note AuditEntry
}

// ActionRestore is the action of the audit entry that records a restore.
const ActionRestore = "restore"

// Restore fills an empty data directory from a backup. The replica becomes the region's only
// member, and all other replicas must join again. Tokens and leases are dropped, and the
// region publishes nothing until [SetEpoch].
func Restore(dir string, archive io.Reader, opts OfflineOptions) (Manifest, error) {
	m, s, err := ReadBackup(archive)
	if err != nil {
		return m, err
	}
	if err := requireNoState(dir); err != nil {
		return m, err
	}
	if err := s.resetForNewEpoch(opts); err != nil {
		return m, err
	}
	if opts.MayLackDeletions {
		m.Unconfirmed = s.markUnconfirmed()
	}
	s.applied = restoredIndex // the log starts over
	if err := writeFirstSnapshot(dir, s, opts.RaftID); err != nil {
		return m, fmt.Errorf("restore region %s into %s: %w", m.Region, dir, err)
	}
	return m, nil
}

// markUnconfirmed marks the objects that may have been deleted since the backup, and returns them. It leaves out those that
// only take access away, which must stay in effect.
func (s *State) markUnconfirmed() (marked []*catalog.Object) {
	for _, o := range s.Objects() {
		if o.Deleted || slices.Contains([]catalog.ObjectKind{catalog.KindRegionTrust, catalog.KindProvenance, catalog.KindDeparture}, o.Kind) {
			continue
		}
		unconfirmed := *o
		unconfirmed.Unconfirmed = true
		s.store(catalog.Record{Object: &unconfirmed})
		marked = append(marked, &unconfirmed)
	}
	s.about.Protocol = max(s.about.Protocol, raftprotocol.SignedVersions)
	return marked
}

func requireNoState(dir string) error {
	for _, name := range []string{logFile, snapshotDir} {
		path := filepath.Join(dir, name)
		if _, err := os.Stat(path); err == nil {
			return ErrFounded.withf("%s exists: restore requires an empty data directory; use another one, or move this file away first", path)
		} else if !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("restore: %w", err)
		}
	}
	return nil
}

// resetForNewEpoch prepares a state for use after a recovery or restore.
//
// The state may be older than what the region has already published, and a version must never stand for two different states.
// Continuing in the old epoch would reuse sequence numbers, and other regions would ignore the new deltas as already applied. So
// the region publishes nothing until it has a new epoch, and no stream can resume from its old deltas. Tokens are dropped because
// they may have been redeemed since the state was saved, and health leases because their owners may no longer be members. The
// objects are suspect until the other regions have answered, because the region may have forgotten how it voted.
func (s *State) resetForNewEpoch(opts OfflineOptions) error {
	if opts.Replica != nil {
		replica := *opts.Replica
		if replica.RaftID() != opts.RaftID || replica.Region != s.about.Region {
			return ErrInvalid.withf("replica %s of region %q cannot be restored as replica %s of region %q", replica.Name, replica.Region, opts.RaftID, s.about.Region)
		}
		if err := s.checkSameNetwork(&replica); err != nil {
			return err
		}
		s.store(catalog.Record{Replica: &replica})
		if s.Cluster(replica.Cluster) == nil {
			s.store(catalog.Record{Cluster: &catalog.Cluster{Name: replica.Cluster}})
		}
	}
	if !slices.ContainsFunc(s.Replicas(), func(r *catalog.Replica) bool { return r.RaftID() == opts.RaftID }) {
		return ErrNotFound.withf("replica %s is not registered in region %s; pass its record to restore the region with it", opts.RaftID, s.about.Region)
	}
	for _, r := range s.Replicas() {
		if r.RaftID() != opts.RaftID {
			delete(s.records[catalog.RecordReplica], replicaKey(r.Name))
			delete(s.formerKeys, r.Name)
		}
	}
	for _, cluster := range s.Clusters() {
		next := *cluster
		next.HealthOwner = ""
		s.store(catalog.Record{Cluster: &next})
	}
	s.noteOffline(opts.Note)
	clear(s.tokens)
	s.about.NeedsEpoch, s.about.ObjectsSuspect = true, true
	s.ring, s.ringSize = nil, 0 // drop the recent deltas, from which streams resume
	return nil
}

// noteOffline audits an operation on the files of a stopped replica.
func (s *State) noteOffline(note AuditEntry) {
	if note.Action == "" {
		return
	}
	s.auditSeq++
	note.Seq, note.Target = s.auditSeq, s.about.Region
	s.audit = append(s.audit, note)
}

// restoredIndex is the first log index of a restored region. Any value above 0 works.
const restoredIndex = 1

// writeFirstSnapshot writes the state as the first snapshot of a new Raft.
func writeFirstSnapshot(dir string, s *State, raftID string) (err error) {
	snaps, err := raft.NewFileSnapshotStoreWithLogger(dir, retainSnapshots, newRaftLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	only := raft.Configuration{Servers: []raft.Server{server(raftID, raft.Voter)}}
	sink, err := snaps.Create(raft.SnapshotVersionMax, restoredIndex, 1, only, restoredIndex, discardTransport()) // in term 1
	if err != nil {
		return err
	}
	return (&stateSnapshot{state: s, done: func(error) {}, stored: func(int64) {}}).Persist(sink)
}
