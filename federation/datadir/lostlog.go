package datadir

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/federator/federator/federation/state"
)

// A Raft log records a replica's votes and acknowledgements. A replica that returned without its log under
// its old ID could vote twice in one term, and could count as holding entries that it has lost. It therefore
// returns as a new member, with a new disk ID but its old name and key. The region removes the old Raft
// server, lets the new one catch up, and may then make it a voter.

// LostLog reports whether the Raft log is empty although the replica has run before. It has run if it stores the region's CA,
// which only a voter gets, or if it has a cached copy of its region's state (cached). An empty log at the first start is normal.
func (d Dir) LostLog(cached bool) bool {
	if _, err := os.Stat(d.RejoinMark()); err == nil || state.Used(d.Raft()) {
		return false
	}
	_, err := os.Stat(d.SealedCA())
	return err == nil || cached
}

// RenewDiskID gives the replica a new disk ID, and moves the remaining Raft files aside.
func (d Dir) RenewDiskID(info *ReplicaInfo) (aside string, err error) {
	id := make([]byte, 8)
	rand.Read(id)
	disk := hex.EncodeToString(id)
	aside = d.Path("raft.lost-" + disk)
	if os.Remove(d.Raft()) != nil { // the directory is not empty
		if err := os.Rename(d.Raft(), aside); err != nil {
			return "", err
		}
	}
	if err := os.Mkdir(d.Raft(), 0o700); err != nil {
		return "", err
	}
	// Write the marker before the ID, so that an interrupted attempt can resume from it.
	if err := errors.Join(WriteFile(d.RejoinMark(), []byte(disk)), d.AdoptDiskID(info)); err != nil {
		return "", fmt.Errorf("the Raft log in %s is gone, and this replica could not record that it will rejoin its region as a new member: %w", d.Raft(), err)
	}
	return aside, nil
}

// AdoptDiskID adopts the new disk ID, if this replica is rejoining after it lost its log.
func (d Dir) AdoptDiskID(info *ReplicaInfo) error {
	disk, err := os.ReadFile(d.RejoinMark())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || info.Replica.DiskID == string(disk) {
		return err
	}
	info.Replica.DiskID = string(disk)
	return errors.Join(WriteFile(d.DiskIDFile(), disk), WriteJSON(d.ReplicaFile(), info))
}
