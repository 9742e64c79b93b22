// Package datadir reads, writes and locks a replica's data directory.
package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/internal/host/files"
)

// ErrNotFounded means that a data directory holds no replica yet.
var ErrNotFounded = errors.New("no replica in the data directory")

// ReplicaInfo is the identity of a replica, as stored in replica.json.
type ReplicaInfo struct {
	// Format is the version of the directory's layout.
	Format      int    `json:"format"`
	TrustDomain string `json:"trustDomain"`
	// Authority is the region that owns the registry and the trust list.
	Authority string          `json:"authority"`
	Replica   catalog.Replica `json:"replica"`
	// Seeds are the replicas that were known at the join. They are the first contacts.
	Seeds []catalog.Replica `json:"seeds,omitempty"`
}

// Format is the version of the layout that this build writes and reads.
const Format = 1

// Dir is the path of a data directory.
//
// It has these entries:
//
//   - replica.json: the replica's name and locality, and the replicas that it knew when it joined.
//   - disk-id: a random ID, which forms the Raft server ID together with that name.
//   - identity: the replica's key, certificate and sealing key, the trust list, the rotation state, and the sealed secrets.
//   - raft: the region's Raft log and the last two snapshots. The remains of a lost log are kept in raft.lost-*.
//   - imports.db: the last known state of every region. Like the certificate, it is created again if it is missing.
//   - homes.json, interfaces.json: which advertised addresses belong or belonged to this machine, and to which interface.
//   - foundation: the federation's identity, which a replica in Kubernetes needs to start without a leader.
//   - founding.json: exists until the first start of a new or restored region.
//   - restoring: exists while a restore runs. If it remains, run the restore again.
//   - left: keeps a replica that has removed itself from starting again.
//   - federator.sock, lock: the socket for local commands, and the process ID of the running agent.
type Dir string

// Path returns the path of a file or directory in the data directory.
func (d Dir) Path(elem ...string) string {
	return filepath.Join(append([]string{string(d)}, elem...)...)
}
func (d Dir) ReplicaFile() string  { return d.Path("replica.json") }
func (d Dir) IdentityDir() string  { return d.Path("identity") }
func (d Dir) sealKey() string      { return d.Path("identity", "seal.key") }
func (d Dir) FoundingFile() string { return d.Path("founding.json") }
func (d Dir) Raft() string         { return d.Path("raft") }
func (d Dir) Imports() string      { return d.Path("imports.db") }
func (d Dir) TrustList() string    { return d.Path("identity", "trust.list") }
func (d Dir) SealedCA() string     { return d.Path("identity", "intermediate.sealed") }
func (d Dir) SealedRing() string   { return d.Path("identity", "keyring.sealed") }

// SupersededLists keeps trust lists that lost against a conflicting one; see package superseded.
func (d Dir) SupersededLists() string { return d.Path("identity", "trust.superseded") }

// SealedFiles returns the paths of the encrypted local copies of the region's secrets, by the secret's name.
func (d Dir) SealedFiles() map[string]string {
	return map[string]string{keystore.SecretIntermediate: d.SealedCA(), keystore.SecretKeyring: d.SealedRing(), keystore.SecretRoot: d.Path("identity", "root.sealed")}
}

// HoldersFile records the certificates that the region has issued. It is missing after a restore, and after
// an upgrade from a release that did not record them.
func (d Dir) HoldersFile() string { return d.Path("identity", "holders.json") }

// FoundationFile records which federation the replica belongs to, for a start without a leader.
func (d Dir) FoundationFile() string { return d.Path("foundation") }

// LeftMark is a marker file that exists once the replica has left its region.
func (d Dir) LeftMark() string { return d.Path("left") }

// RestoreMark is a marker file that exists while a restore is under way.
func (d Dir) RestoreMark() string { return d.Path("restoring") }

// Restoring runs a restore with a marker file. If the restore is interrupted, the marker tells the next
// attempt that the Raft log is incomplete. A restore that returns an error leaves no marker.
func (d Dir) Restoring(restore func() error) error {
	raftFiles, err := os.ReadDir(d.Raft())
	switch {
	case d.Restored() != nil: // an earlier restore was interrupted
		if err := d.undoRestore(); err != nil {
			return err
		}
	case err == nil && len(raftFiles) > 0:
		return fmt.Errorf("%s is not empty, and restore does not overwrite a Raft log; to restore this replica, move only that directory away "+
			"and keep the rest of %s, or use an empty data directory and --key-file", d.Raft(), d)
	}
	if err := WriteFile(d.RestoreMark(), []byte("restoring\n")); err != nil {
		return err
	}
	if err := restore(); err != nil {
		return errors.Join(err, d.undoRestore())
	}
	return os.Remove(d.RestoreMark())
}

// undoRestore removes what an unfinished restore left, its mark last.
func (d Dir) undoRestore() error {
	if err := os.RemoveAll(d.Raft()); err != nil {
		return err
	}
	return os.Remove(d.RestoreMark())
}

// Restored returns an error if a restore into the directory was interrupted, and otherwise nil.
func (d Dir) Restored() error {
	if _, err := os.Stat(d.RestoreMark()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fmt.Errorf("a restore into data directory %s was cut short; run federator restore FILE --data-dir %[1]s again, with the same flags as before", d)
}

// MarkLeft records that the replica is no longer a member of its region.
func (d Dir) MarkLeft() error { return WriteFile(d.LeftMark(), []byte("left\n")) }

// Claim creates the directory if necessary, locks it, and checks that it holds no replica yet.
func (d Dir) Claim() (*Lock, error) {
	if d == "" {
		return nil, errors.New("data directory: expected a path, found none; pass --data-dir")
	}
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	lock, lockErr := d.Lock()
	if err := errors.Join(d.vacant(), lockErr); err != nil {
		if lock != nil {
			_ = lock.Close()
		}
		return nil, err
	}
	return lock, nil
}

// HasReplica reports whether a data directory holds a replica, including one that has left its region.
func HasReplica(dir string) bool {
	_, err := os.Stat(Dir(dir).ReplicaFile())
	return err == nil
}

// Vacate empties a data directory whose replica has left its region, so that it can join again with a new
// key. It reports whether it emptied the directory.
func Vacate(dir string) (bool, error) {
	d := Dir(dir)
	if _, err := os.Stat(d.LeftMark()); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	lock, err := d.Lock()
	if err != nil {
		return false, err
	}
	defer lock.Close()
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false, err
	}
	for _, e := range entries {
		// Remove the marker last, so that an interrupted attempt is repeated.
		if path := d.Path(e.Name()); path != d.LeftMark() && path != d.Path("lock") && e.Name() != "lost+found" {
			if err := os.RemoveAll(path); err != nil {
				return false, fmt.Errorf("empty the data directory: %w", err)
			}
		}
	}
	return true, os.Remove(d.LeftMark())
}

// vacant checks that the directory holds no replica.
func (d Dir) vacant() error {
	info, err := d.ReplicaInfo()
	switch {
	case errors.Is(err, ErrNotFounded):
		return nil
	case err != nil:
		return err
	}
	return fmt.Errorf("data directory %s already holds replica %s of region %s; use another directory, or run it with: federator agent --data-dir %s",
		d, info.Replica.Name, info.Replica.Region, d)
}

// ReplicaInfo reads replica.json.
func (d Dir) ReplicaInfo() (ReplicaInfo, error) {
	var info ReplicaInfo
	b, err := os.ReadFile(d.ReplicaFile())
	if errors.Is(err, fs.ErrNotExist) {
		return info, fmt.Errorf("%w %s; if one ran here before, check that its volume is mounted and --data-dir is right; only if there never was one, create it: see federator init --help and federator join --help", ErrNotFounded, d)
	}
	if err != nil {
		return info, fmt.Errorf("data directory: %w", err)
	}
	if err := decodeReplicaInfo(b, &info); err != nil {
		return info, fmt.Errorf("%s, %w; %s; only if it cannot be repaired and there is no copy, move the directory away and join again", d.ReplicaFile(), err, files.RepairAdvice)
	}
	if _, err := os.Stat(d.LeftMark()); err == nil {
		return info, fmt.Errorf("replica %s has left region %s and cannot run again; to join again, empty %s and use a new token", info.Replica.Name, info.Replica.Region, d)
	}
	if info.Format != Format {
		return info, fmt.Errorf("data directory %s has format %d; this federator reads format %d: run the version that wrote it", d, info.Format, Format)
	}
	return info, nil
}

// Lock keeps other processes out of the directory until the returned file is
// closed. The kernel drops the lock with the process, so a crash leaves none.
func (d Dir) Lock() (*Lock, error) {
	if err := d.accessible(); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	f, err := os.OpenFile(d.Path("lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil && !errors.Is(err, unix.EWOULDBLOCK) {
		f.Close()
		return nil, fmt.Errorf("data directory %s cannot be locked: %w; expected a file system that supports locks, such as a local disk; on a network file system, check the mount options", d, err)
	} else if err != nil {
		holder := make([]byte, 16)
		n, _ := f.ReadAt(holder, 0)
		f.Close()
		return nil, fmt.Errorf("data directory %s is in use by another federator process (pid %s); stop that one first", d, holder[:n])
	}
	_ = f.Truncate(0)
	_, _ = fmt.Fprintf(f, "%d", os.Getpid())
	return &Lock{f, d}, nil
}

// accessible finds files that this user cannot access, before another package reports them as damaged or
// missing. An agent that was run once as root leaves such files.
func (d Dir) accessible() error {
	for _, own := range []string{d.ReplicaFile(), d.DiskIDFile(), d.Path("lock"), d.IdentityDir(), d.Raft(), d.Imports()} {
		if err := filepath.WalkDir(own, d.usable); err != nil {
			return err
		}
	}
	return nil
}

// usable checks one file or directory for [Dir.accessible].
func (d Dir) usable(path string, e fs.DirEntry, err error) error {
	need := uint32(unix.R_OK)
	switch {
	case err != nil:
	case e.IsDir():
		need |= unix.W_OK | unix.X_OK
	case filepath.Ext(path) == ".db" || e.Name() == "lock": // only these files are modified in place; the rest are replaced
		need |= unix.W_OK
	}
	if err == nil {
		err = unix.Access(path, need)
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return cmp.Or(files.Explain(string(d), path, err), err)
}

// Lock is held until it is closed.
type Lock struct {
	*os.File
	dir Dir
}

// Close gives the files that root has written to the directory's owner, and releases the lock. It unlocks explicitly, because a
// child process that is just being started shares the open file until its exec, and would otherwise keep the lock.
func (l *Lock) Close() error {
	return errors.Join(l.dir.returnToOwner(), unix.Flock(int(l.Fd()), unix.LOCK_UN), l.File.Close())
}

// WriteJSON replaces a file atomically.
func WriteJSON(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return WriteFile(path, append(b, '\n'))
}

// WriteFile replaces a file, and makes it readable only by its owner.
func WriteFile(path string, b []byte) error { return files.Replace(path, b, 0o600) }

// RejoinMark holds the new disk ID while a replica that lost its Raft log rejoins as a new member.
func (d Dir) RejoinMark() string { return d.Path("returning") }

// MergeBaseFile has the state to which the region went back, while it takes back its applied services.
func (d Dir) MergeBaseFile() string { return d.Path("restored-services.json") }

// StartFile has the applied services with which a region's only replica started, in case that was from a copy.
func (d Dir) StartFile() string { return d.Path("started-services.json") }

// UnservedFile has the regions to which a region's only replica has sent nothing since a start.
func (d Dir) UnservedFile() string { return d.Path("unserved-regions.json") }

// SupersededServicesFile has the applied services that other regions had before they were restored.
func (d Dir) SupersededServicesFile() string { return d.Path("superseded-services.json") }
