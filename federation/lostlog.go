package federation

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/federator/federator/federation/catalog"
)

// renewMembership makes this replica a new member if its log was lost. It moves the remaining Raft files
// aside.
func (r *Replica) renewMembership() error {
	cached := r.catalog.Version(r.info.Replica.Region) != (catalog.Version{})
	if r.founding != nil || !r.dir.LostLog(cached) {
		return nil
	}
	if len(r.members.Siblings()) == 0 {
		return fmt.Errorf("the Raft log in %s is gone, and this replica knows no other replica in region %s that has a copy; "+
			"check that all disks are mounted, and put back a copy of the data directory if there is one; only if there is none, restore the region from a backup (federator restore FILE)",
			r.dir.Raft(), r.info.Replica.Region)
	}
	aside, err := r.dir.RenewDiskID(&r.info)
	if err != nil {
		return err
	}
	r.members.Self = r.info.Replica
	r.log.Error("the Raft log is gone, although this replica ran before; it rejoins its region as a new member", "path", r.dir.Raft(), "aside", aside)
	return nil
}

// rejoin asks the region to admit this replica under its new disk ID, if it has one.
func (r *Replica) rejoin(ctx context.Context) error {
	if _, err := os.Stat(r.dir.RejoinMark()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if !r.region.Readmit(ctx) {
		return nil
	}
	return os.Remove(r.dir.RejoinMark())
}
