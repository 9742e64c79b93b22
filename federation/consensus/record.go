package consensus

import (
	"context"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
)

// How often a replica checks its record, and the timeout of an update.
const (
	recordEvery   = 2 * time.Second
	recordTimeout = 5 * time.Second
)

// KeepRecord keeps the region's record of this replica up to date.
//
// Without a leader the replica has at best an old copy of its record, which may hide that the leader sends to a wrong address.
// So a replica that is left behind reports its addresses once, whatever that copy says.
func (r *Region) KeepRecord(ctx context.Context) error {
	reported := false // since the replica last knew a leader
	for wait.Poll(ctx, recordEvery) {
		record := r.Self()
		_, led := r.Leader()
		if record == nil && !led {
			record = r.knownRecord()
		}
		want := r.members.Self
		want.MinProtocol = state.MinProtocol
		want.MaxProtocol = state.Protocol
		if record != nil && record.DiskID != want.DiskID {
			continue
		}
		reported = reported && !led
		removed, leftBehind, _ := r.Standing()
		isOutdated := record != nil && !membership.SameRecord(*record, want)
		isDoubtful := leftBehind && !removed && !led && !reported
		if !isOutdated && !isDoubtful {
			continue
		}
		short, cancel := context.WithTimeout(ctx, recordTimeout)
		propose := r.Propose
		if !led {
			propose = r.ProposeWithoutLeader
		}
		_, err := propose(short, r.Meta(), &state.UpdateReplica{Replica: want})
		cancel()
		if err != nil {
			r.log.Debug("could not update the record of this replica", "error", err)
		}
		reported = err == nil
	}
	return nil
}

// knownRecord returns the last known record of this replica. The Raft state is empty until there is a leader.
func (r *Region) knownRecord() *catalog.Replica {
	for _, known := range r.members.Of(r.members.Self.Region) {
		if known.Name == r.members.Self.Name {
			return &known
		}
	}
	return nil
}

// Readmit asks the region to admit this replica under its new disk id, after it lost its
// log. It keeps asking, and returns false only when ctx ends first.
func (r *Region) Readmit(ctx context.Context) bool {
	loggedError := ""
	for {
		if record := r.Self(); record != nil && record.DiskID == r.members.Self.DiskID {
			r.log.Info("the region has readmitted this replica as a new member")
			return true
		}
		self := r.members.Self
		self.MinProtocol = state.MinProtocol
		self.MaxProtocol = state.Protocol
		short, cancel := context.WithTimeout(ctx, recordTimeout)
		_, err := r.ProposeWithoutLeader(short, r.Meta(), &state.AdmitReplica{Replica: self})
		cancel()
		if err != nil && ctx.Err() == nil && err.Error() != loggedError {
			loggedError = err.Error()
			r.log.Warn("the region has not readmitted this replica yet; trying again", "error", err)
		}
		if !wait.For(ctx, recordEvery) {
			return false
		}
	}
}
