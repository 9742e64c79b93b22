package state

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/federator/federator/catalog"
)

// Recover makes this replica the only member of a region that has permanently lost its quorum.
// It works on the data directory of a stopped replica, and keeps everything on its disk,
// including uncommitted entries. It drops tokens, leases and all other replicas, which must
// join again with empty directories. The region then waits for a new epoch; see [SetEpoch].
func Recover(dir string, opts OfflineOptions) (About, error) { return RecoverIfLost(dir, opts, nil) }

// RecoverIfLost is like [Recover], but fails if enough other voters answer to form a quorum.
// If isReachable is nil, that check is skipped.
func RecoverIfLost(dir string, opts OfflineOptions, isReachable func(voter *catalog.Replica) bool) (About, error) {
	conf := (&Options{RaftID: opts.RaftID}).offlineConfig()
	d, err := openDisk(dir, conf.Logger)
	if err != nil {
		return About{}, err
	}
	if exists, err := d.exists(); err != nil || !exists {
		errNoState := ErrNotFounded.withf("%s contains no state of the region; recover on another replica of the region, or put back a copy of the data directory", dir)
		return About{}, errors.Join(cmp.Or(err, error(errNoState)), d.close())
	}
	m := &recovery{machine: newMachine(Protocol), opts: opts, isReachable: isReachable}
	if isReachable != nil {
		m.members, err = raft.GetConfiguration(conf, newMachine(Protocol), d.log, d.log, d.snaps, discardTransport())
		if err != nil {
			return About{}, errors.Join(fmt.Errorf("read the region's Raft membership in %s: %w", dir, err), d.close())
		}
	}
	only := raft.Configuration{Servers: []raft.Server{server(opts.RaftID, raft.Voter)}}
	err = raft.RecoverCluster(conf, m, d.log, d.log, d.snaps, discardTransport(), only)
	if m.quorumErr != nil {
		err = m.quorumErr
	} else if err != nil {
		err = fmt.Errorf("recover the region in %s: %w", dir, errors.Join(m.halted, err))
	}
	return m.state.about, errors.Join(err, d.close())
}

// recovery is the state machine for raft.RecoverCluster, which replays the log and then stores a snapshot as the new state.
type recovery struct {
	*machine
	opts        OfflineOptions
	members     raft.Configuration // empty if the quorum is not checked
	isReachable func(*catalog.Replica) bool
	quorumErr   error // kept here because Raft does not wrap the error
}

// Snapshot changes the state to that of a recovered region and copies it. Raft offers no other hook between the replay and its
// first write. If the replay halted at an unusable entry, the state is left alone, and machine.Snapshot returns that error.
func (r *recovery) Snapshot() (raft.FSMSnapshot, error) {
	if r.halted == nil && r.state.about.Epoch == 0 {
		return nil, ErrNotFounded.withf("this replica never received the state of its region; recover on another replica")
	}
	r.quorumErr = r.checkQuorumLost()
	if r.quorumErr != nil {
		return nil, r.quorumErr
	}
	if r.halted == nil {
		wasSuspect := r.state.about.ObjectsSuspect
		if err := r.state.resetForNewEpoch(r.opts); err != nil {
			return nil, err
		}
		// A voter lacks at most the last moments, so the region does not wait for all others. An unfinished restore goes on.
		r.state.about.ObjectsSuspect = wasSuspect
	}
	return r.machine.Snapshot()
}

// checkQuorumLost returns an error if the running voters have a quorum, with or without this replica.
func (r *recovery) checkQuorumLost() error {
	if r.halted != nil {
		return nil
	}
	voters, ownVotes := 0, 0
	var running []string
	for _, s := range r.members.Servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		name := catalog.ReplicaName(string(s.ID))
		if string(s.ID) == r.opts.RaftID {
			ownVotes = 1
		} else if other := r.state.Replica(name); other != nil && r.isReachable(other) {
			running = append(running, name+" at "+other.PeerAddress)
		}
	}
	// Allow the recovery if the reachable voters are no quorum. Also allow it for a sole voter, although that is a quorum by itself.
	if len(running) == 0 || len(running)+ownVotes < quorum(voters) {
		return nil
	}
	return &Error{Code: "quorum-runs", Message: fmt.Sprintf("the region has not lost its quorum: of its %d voters, %s can be reached from here; start this replica as usual and run federator status. To discard those voters, stop them first",
		voters, strings.Join(running, " and "))}
}

func (o *Options) offlineConfig() *raft.Config {
	o.setDefaults()
	return o.raftConfig(nil)
}
