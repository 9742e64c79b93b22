package consensus

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

const (
	// AnnounceEvery is how often a replica reports its log index to the leader.
	AnnounceEvery = 500 * time.Millisecond
	// leaderAnnounces is how many rounds the leader skips between its own announcements.
	leaderAnnounces = 6
	// announceValid is how long an announcement stays valid.
	announceValid = 3 * time.Second
)

// progress is the applied log index that a replica reported, and when.
type progress struct {
	index uint64
	at    time.Time
	hung  bool // its disk hangs
}

// diskHungKey is the gRPC metadata key with which an announcement says that the replica's disk hangs.
const diskHungKey = "federator-disk-hung"

// AnnounceHooks supply what a replica announces beside its log index, and receive the
// siblings' answers.
type AnnounceHooks struct {
	At     func() catalog.Replica                       // with the addresses where it is now
	Tried  func(sibling string, found *pb.AddressTrial) // what a sibling found there; nil for nothing yet
	Behind func(lost bool)                              // whether the region goes on without this replica
}

// Announce periodically reports this replica's log index and addresses to the leader, and receives the
// region's progress.
func (r *Region) Announce(ctx context.Context, t AnnounceHooks) error {
	unknown := false
	behind := lag{}
	for round := 0; wait.Poll(ctx, AnnounceEvery); round++ {
		leader, ok := r.Leader()
		leads := leader == r.members.Self.RaftID()
		unknown = unknown && !leads
		committed := uint64(0)
		ledByOther := false
		siblings := r.members.Siblings()
		answers := map[string]*pb.AnnounceResponse{}
		for _, s := range siblings {
			// Without a leader, any replica may know that this one was removed. The leader itself only needs
			// to learn whether the others can reach it.
			if ok && s.RaftID() != leader && (!leads || round%leaderAnnounces != 0) {
				continue
			}
			asked := time.Now()
			answer := r.announceTo(ctx, s, t)
			if answer == nil || leads {
				continue
			}
			r.noteAnswer(s, answer, asked, siblings)
			committed = max(committed, answer.GetCommitIndex())
			ledByOther = ledByOther || answer.GetLeader() != "" && answer.GetLeader() != r.members.Self.RaftID()
			answers[s.RaftID()] = answer
		}
		if len(answers) > 0 {
			wasUnknown := unknown
			if unknown = isUnknown(answers); unknown && !wasUnknown {
				r.log.Error("the region no longer knows this replica; federator audit in that region shows who removed it, or whether the " +
					"region was restored from a backup taken before it joined; to bring it back, move its data directory away and join with a new token")
			}
		}
		applied := r.AppliedIndex()
		hung := r.DiskHung() != nil
		lost := behind.lost(applied, committed, time.Now()) || hung && ledByOther
		if !ok || committed > applied+maxUsualLag {
			r.freshness.doubt()
		}
		t.Behind(lost)
		r.mu.Lock()
		r.unknown, r.lost, r.hung = unknown, lost, hung
		r.mu.Unlock()
	}
	return nil
}

// announceTo makes one announcement; nil if it is not answered.
func (r *Region) announceTo(ctx context.Context, sibling catalog.Replica, t AnnounceHooks) *pb.AnnounceResponse {
	c, err := r.peers.Client(sibling)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if r.DiskHung() != nil {
		ctx = metadata.AppendToOutgoingContext(ctx, diskHungKey, "1")
	}
	at := t.At()
	answer, err := pb.NewSiblingsClient(c).Announce(ctx, &pb.AnnounceRequest{AppliedIndex: r.AppliedIndex(), PeerAddress: at.PeerAddress, GossipAddress: at.GossipAddress})
	if err != nil {
		return nil
	}
	if !answer.GetUnknown() { // whom it does not know it does not try
		t.Tried(sibling.Name, answer.GetTrial())
	}
	return answer
}

// noteAnswer records what another replica in the region has reported about the leader.
func (r *Region) noteAnswer(from catalog.Replica, answer *pb.AnnounceResponse, asked time.Time, siblings []catalog.Replica) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leaderInCluster = slices.ContainsFunc(siblings, func(s catalog.Replica) bool {
		return s.RaftID() == answer.GetLeader() && s.Cluster == r.members.Self.Cluster
	})
	if from.RaftID() == answer.GetLeader() {
		r.leaderCommit = progress{index: answer.GetCommitIndex(), at: asked}
	}
}

func (r *Region) noteApplied(name string, index uint64, hung bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.applied == nil {
		r.applied = map[string]progress{}
	}
	maps.DeleteFunc(r.applied, func(_ string, p progress) bool { return time.Since(p.at) >= announceValid })
	r.applied[name] = progress{index, time.Now(), hung}
}

// AppliedBy returns the log index that a replica last announced. It is used to choose voters.
func (r *Region) AppliedBy(s catalog.Replica) (uint64, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, ok := r.applied[s.Name]
	return p.index, ok && !p.hung && time.Since(p.at) < announceValid
}

// HasHungDisk reports whether another replica of the region has announced that its disk hangs. Such a replica
// answers heartbeats, but receives no changes.
func (r *Region) HasHungDisk(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.applied[name]
	return p.hung && time.Since(p.at) < announceValid
}

// Hear records a replica's announcement, and returns the region's progress.
func (r *Region) Hear(ctx context.Context, name string, applied uint64) *pb.AnnounceResponse {
	r.noteApplied(name, applied, len(metadata.ValueFromIncomingContext(ctx, diskHungKey)) > 0)
	// Only a replica that is following Raft can tell that the caller is not a member. One that has just
	// started knows no members.
	leader, led := r.Leader()
	isCaller := func(s state.Server) bool { return catalog.ReplicaName(s.ID) == name }
	known := !led || r.Registered(name) || slices.ContainsFunc(r.Servers(), isCaller)
	answer := &pb.AnnounceResponse{Leader: leader, CommitIndex: r.CommitIndex(), Time: timestamppb.Now(), Unknown: !known}
	r.Read(func(s *state.State) { answer.Epoch = s.Version().Epoch })
	return answer
}

// isUnknown reports whether the answers to an announcement, by Raft ID, say that the caller is no member. The leader decides if it has
// answered, because a follower may not have the entry that admitted the caller yet.
func isUnknown(answers map[string]*pb.AnnounceResponse) (unknown bool) {
	for id, answer := range answers {
		if answer.GetLeader() == id {
			return answer.GetUnknown()
		}
		unknown = unknown || answer.GetUnknown()
	}
	return unknown
}

// lostAfter is how long a replica may be behind without progress before it counts as lost.
const lostAfter = 5 * time.Second

// lag detects that this replica no longer receives changes: the other replicas have committed more entries,
// and its own index does not advance.
type lag struct {
	applied uint64
	since   time.Time
	found   bool
}

// lost reports whether the replica has been behind without progress for a while. This never applies to a
// leader, which gets no index from others and has applied an entry since its election.
func (l *lag) lost(applied, committed uint64, now time.Time) bool {
	switch {
	case applied != l.applied || committed != 0 && applied >= committed:
		*l = lag{applied: applied}
	case committed == 0: // nobody says
	case l.since.IsZero():
		l.since = now
	default:
		l.found = now.Sub(l.since) >= lostAfter
	}
	return l.found
}
