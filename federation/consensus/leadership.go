package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
)

// WhileLeader calls lead for each term in which this replica leads its region, until ctx ends. The state then has every
// earlier command. The context of lead ends with the leadership.
func (r *Region) WhileLeader(ctx context.Context, lead func(context.Context)) error {
	changed, stop := r.LeaderCh()
	defer stop()
	awaitChange := func() {
		select {
		case <-ctx.Done():
		case <-changed:
		case <-wait.NextPoll(ctx, time.Second):
		}
	}
	for ; ctx.Err() == nil; awaitChange() {
		if !r.IsLeader() {
			continue
		}
		r.log.Info("this replica leads its region")
		if _, err := r.Barrier(ctx); err != nil {
			continue
		}
		term, end := context.WithCancel(ctx)
		var leading sync.WaitGroup
		leading.Go(func() { lead(term) })
		for r.IsLeader() && ctx.Err() == nil {
			awaitChange()
		}
		r.log.Info("this replica no longer leads its region")
		end()
		leading.Wait()
	}
	return nil
}

// StepDown transfers the leadership to another voter, so that a planned stop needs no election.
func (r *Region) StepDown() {
	if r.IsLeader() && len(r.Servers()) > 1 {
		if err := r.TransferLeadership(); err != nil {
			r.log.Debug("could not transfer Raft leadership", "error", err)
		}
	}
}

// RoleOf returns the Raft role of a replica of this region.
func RoleOf(stats state.Stats, raftID string) string {
	if stats.Leader == raftID {
		return "leader"
	}
	for _, server := range stats.Servers {
		if server.ID == raftID && server.Voter {
			return "voter"
		}
	}
	return "standby"
}
