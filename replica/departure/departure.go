// Package departure takes a replica out of its region, for "federator leave".
//
// The replica first hands over its leadership and its vote. Its record is then deleted from the Raft state, after which
// the leader removes it from Raft. For a compromised replica, the keys that it knew are replaced last.
package departure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/credentials"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/replica/xdsclients"
)

const (
	// leaveWait limits how long Leave waits for the replica to be removed from Raft.
	leaveWait = 10 * time.Second
	leavePoll = 50 * time.Millisecond
	// handoverWait limits how long Leave waits for other replicas to take over the leadership and the vote.
	handoverWait = 15 * time.Second
	// clientDiscoveryDelay is how long clients need to hear of a new replica.
	clientDiscoveryDelay = 2 * time.Second
	// clientRedirectDelay is how long a removed replica needs to send its clients to the others.
	clientRedirectDelay = 600 * time.Millisecond
)

// Service removes replicas from their region. The fields are documented on operator.Config.
type Service struct {
	*credentials.Service
	XDS xdsclients.XDS
	// CouldOpen reports whether a replica may ever have held one of the region's CAs.
	CouldOpen      func(catalog.Replica) bool
	ChangeCA       func(context.Context, *pb.ChangeCARequest) (*pb.ChangeCAResponse, error)
	Revoke         func(ctx context.Context, replica catalog.Replica, actor, origin string) error
	Keyring        func(ctx context.Context) (version uint64, keys [][]byte, waitingFor []string)
	RotateKeyring  func(ctx context.Context, without []string) error
	MarkLeft, Left func() // called, in this order, when this replica itself leaves
	Log            *slog.Logger

	// removing is set once this replica has asked its region to remove it.
	removing atomic.Bool
}

// Leave permanently removes a replica from this region. It hands over the leadership and its vote, its
// record is deleted, the leader removes it from Raft, and the region's secrets are sealed again without it.
// Unless the request is forced, the region no longer needs the replica when Leave succeeds. For a
// compromised replica, Leave also revokes its key, and then replaces every secret that it could read.
func (s *Service) Leave(ctx context.Context, r *pb.LeaveRequest) (*pb.LeaveResponse, error) {
	replicas := s.Replicas()
	leaver, alreadyRemoved, err := s.findLeaver(cmp.Or(r.GetName(), s.Self.Name), replicas)
	if err != nil {
		return nil, err
	}
	isSelf := leaver.Name == s.Self.Name
	heldCA := consensus.RoleOf(s.Stats(), leaver.RaftID()) != "standby" || s.CouldOpen(leaver) // every voter has the CA's key
	out := &pb.LeaveResponse{}
	servesClients := len(replicas) > 1 && s.answers(leaver)
	if !alreadyRemoved {
		if out.Warnings, err = s.remove(ctx, r, leaver, replicas); err != nil {
			return nil, err
		}
	}
	if isLastOfCluster(leaver, replicas) {
		out.Warnings = append(out.Warnings, fmt.Sprintf("%s was the last replica of cluster %s, whose services stay published; "+
			"join another replica with --cluster %[2]s, or delete them: federator cluster delete %[2]s", leaver.Name, leaver.Cluster))
	}
	redirectedAt := time.Now().Add(clientRedirectDelay)
	if isSelf && !s.isNeeded(leaver) {
		s.MarkLeft() // before waiting, because the process may be killed
	}
	if len(replicas) > 1 || alreadyRemoved { // a region's last replica does not wait, because no other could remove it from Raft
		out.Voters = s.awaitGone(ctx, leaver.RaftID())
	}
	if slices.Contains(out.GetVoters(), leaver.Name) && len(out.GetVoters()) > 1 {
		out.Warnings = append(out.Warnings,
			fmt.Sprintf("%s is still a voter; the leader removes it as soon as another replica can replace it", leaver.Name))
	}
	if r.GetCompromised() {
		out.Warnings = append(out.Warnings, s.rekey(ctx, leaver, heldCA)...)
	}
	mustKeepQuorum := !r.GetForce() && !r.GetCompromised()
	if mustKeepQuorum && slices.Contains(out.GetVoters(), leaver.Name) && s.isNeeded(leaver) {
		return nil, apierror.Unmet("STILL_NEEDED",
			"%s was removed, but region %s still needs its vote; keep it running until federator status "+
				"no longer lists it as a voter", leaver.Name, s.Self.Region)
	}
	if servesClients { // its machine may be switched off as soon as the command returns
		wait.For(ctx, time.Until(redirectedAt))
	}
	if isSelf {
		s.Left()
	}
	return out, nil
}

// isLastOfCluster reports whether a cluster loses its last replica, while its region keeps others.
func isLastOfCluster(leaver catalog.Replica, replicas []catalog.Replica) bool {
	staying := slices.DeleteFunc(slices.Clone(replicas), func(r catalog.Replica) bool { return r.Name == leaver.Name })
	return len(staying) > 0 && !slices.ContainsFunc(staying, func(r catalog.Replica) bool { return r.Cluster == leaver.Cluster })
}

func (s *Service) answers(r catalog.Replica) bool {
	return r.Name == s.Self.Name || s.Alive(r.Name)
}

// hasHungDisk reports whether a replica cannot vote although it answers.
func (s *Service) hasHungDisk(r catalog.Replica) bool {
	region, ok := s.Raft.(*consensus.Region)
	if ok && r.Name == s.Self.Name {
		return region.DiskHung() != nil
	}
	return ok && region.HasHungDisk(r.Name)
}

// handOver announces a replica's departure, and waits until the region can do without it. That must precede the deletion of
// its record, because the other replicas neither find nor trust a leader without a record.
func (s *Service) handOver(ctx context.Context, leaver catalog.Replica, compromised bool) error {
	handoverPending := func() bool {
		leader := s.Stats().Leader
		awaitsNewLeader := leader == leaver.RaftID() || leader == ""
		// A compromised leader may refuse to step down, so do not wait for that. The others elect a new one once it is revoked.
		return s.isNeeded(leaver) || (awaitsNewLeader && !compromised)
	}
	if !compromised || handoverPending() { // a compromised replica is revoked anyway, and needs the record only for a handover
		if err := s.recordDeparture(ctx, leaver); err != nil {
			return err
		}
	}
	others := slices.DeleteFunc(s.Replicas(), func(r catalog.Replica) bool { return r.Name == leaver.Name || !s.answers(r) })
	if s.Provenance == nil || len(others) == 0 { // the departure was not announced, or no replica can take over
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, handoverWait)
	defer cancel()
	for handoverPending() {
		if !wait.For(waiting, leavePoll) {
			return errNoHandover
		}
	}
	if !compromised && s.answers(leaver) {
		// If all other replicas have only just joined, give the leaver's clients time to learn of one.
		oldest := slices.MinFunc(others, func(a, b catalog.Replica) int { return a.JoinedAt.Compare(b.JoinedAt) })
		wait.For(ctx, min(clientDiscoveryDelay, clientDiscoveryDelay-s.Now().Sub(oldest.JoinedAt)))
	}
	return nil
}

var errNoHandover = errors.New("no other replica has taken over its leadership and its vote")

// noteClients remembers the xDS clients of a replica, so that "federator check" can name those that do not reconnect.
func (s *Service) noteClients(ctx context.Context, leaver catalog.Replica) error {
	if !s.answers(leaver) {
		return nil
	}
	return xdsclients.Region{Raft: s.Raft, Proposer: s.Proposer, XDS: s.XDS}.Expect(ctx, s.Meta(ctx), leaver.Name, s.Now())
}

// findLeaver finds the replica that should leave. It sets removed if that is this replica, and an earlier
// request has already removed it, even if that request seemed to fail.
func (s *Service) findLeaver(name string, replicas []catalog.Replica) (leaver catalog.Replica, removed bool, err error) {
	var known []string
	for _, c := range replicas {
		if c.Name == name {
			return c, false, nil
		}
		known = append(known, c.Name)
	}
	if name == s.Self.Name && s.removing.Load() {
		return s.Self, true, nil
	}
	return leaver, false, apierror.Missing("in region "+s.Self.Region+", replica", name, known)
}

// remove deletes a replica's record, and returns warnings about what the region loses with it.
func (s *Service) remove(ctx context.Context, r *pb.LeaveRequest, leaver catalog.Replica, replicas []catalog.Replica) ([]string, error) {
	warnings := s.afterLoss(leaver, replicas)
	if len(warnings) > 0 && !r.GetForce() {
		return nil, apierror.Unmet("NEEDS_FORCE", "%s. Otherwise add another replica first, or pass --force to leave anyway", warnings[0])
	}
	switch err := s.handOver(ctx, leaver, r.GetCompromised()); {
	case errors.Is(err, errNoHandover) && r.GetForce():
		warnings = append(warnings, fmt.Sprintf("%s has left, although %v; check federator status before you stop it", leaver.Name, err))
	case errors.Is(err, errNoHandover):
		return nil, apierror.Unmet("NEEDS_FORCE",
			"%s is still a member, because %v; see federator check and the leader's log; "+
				"then try again, or pass --force to leave anyway", leaver.Name, err)
	case err != nil:
		return nil, err
	}
	reason := "left"
	if r.GetCompromised() {
		if err := s.revoke(ctx, leaver); err != nil {
			return nil, err
		}
		reason = "compromised"
	} else if err := s.noteClients(ctx, leaver); err != nil {
		s.Log.Warn("could not record the xDS clients of a leaving replica", "peer", leaver.Name, "error", err)
	}
	if leaver.Name == s.Self.Name {
		s.removing.Store(true)
	}
	_, err := s.Propose(ctx, &state.RemoveReplica{Name: leaver.Name, DiskID: leaver.DiskID, Reason: reason})
	// The removal can be committed despite an error, if the leader changed before it answered. Treat that as success, because
	// a repeated request would not find the replica, and the keys of a compromised one would never be replaced.
	isLeaver := func(c catalog.Replica) bool { return c.RaftID() == leaver.RaftID() }
	if err != nil && leaver.Name != s.Self.Name && s.Proposer.CatchUp(ctx) == nil && !slices.ContainsFunc(s.Replicas(), isLeaver) {
		return warnings, nil
	}
	if err != nil && r.GetCompromised() {
		return nil, apierror.Unmet("NOT_REKEYED",
			"the key of %s is revoked, but the keys that it knew have not been replaced, because its removal was not confirmed (%s); "+
				"repeat the command, and if that no longer finds the replica, run federator ca taint intermediate --region %s",
			leaver.Name, status.Convert(err).Message(), s.Self.Region)
	}
	return warnings, err
}

// isNeeded reports whether the other voters need the leaver's vote to remove it from Raft. If they
// do, the replica must be able to start again with its disk until they have done so. Voters that
// are also leaving are not counted.
func (s *Service) isNeeded(leaver catalog.Replica) bool {
	staying := map[string]bool{}
	for _, c := range s.Replicas() {
		staying[c.RaftID()] = true
	}
	voters := 0
	liveOtherVoters := 0
	leaverVotes := false
	for _, m := range s.Stats().Servers {
		switch {
		case !m.Voter:
			continue
		case m.ID == leaver.RaftID():
			leaverVotes = true
		case staying[m.ID] && s.Alive(catalog.ReplicaName(m.ID)):
			liveOtherVoters++
		}
		voters++
	}
	return leaverVotes && liveOtherVoters <= voters/2
}

// rekey starts replacing the keys that a compromised replica knew, and returns what is left for the
// operator to do. The replica must already be removed, so that it cannot unseal the new keys.
func (s *Service) rekey(ctx context.Context, leaver catalog.Replica, heldCA bool) (out []string) {
	change := &pb.ChangeCARequest{Action: "rotate", Level: string(rotation.Gossip)}
	if heldCA {
		change = &pb.ChangeCARequest{Action: "taint", Level: string(rotation.Intermediate), Region: s.Self.Region}
	}
	answer, err := s.ChangeCA(ctx, change)
	out = answer.GetPlan()
	if !heldCA || err != nil { // no CA was tainted, so revoke the join tokens here; a taint does that in every region
		out = append(out, s.RevokeOpenTokens(ctx, leaver))
	}
	if heldCA && err != nil {
		out = append(out,
			fmt.Sprintf("%s held the key of the certificate authority of region %s, which could not be tainted (%s): "+
				"run federator ca taint intermediate --region %[2]s on another replica",
				leaver.Name, s.Self.Region, status.Convert(err).Message()))
	}
	if heldCA && s.Self.Region == s.Known.Authority() {
		out = append(out, "it also held the root key, which stays trusted until it is replaced; to replace it now, "+
			"run federator ca taint root --key-file RECOVERY-KEY")
	}
	if err == nil {
		return out
	}
	// Either change would have replaced the gossip key. It has failed, so try to rotate that key directly.
	_, keys, _ := s.Keyring(ctx)
	switch {
	case s.Self.Region != s.Known.Authority():
		return append(out, fmt.Sprintf("it held the gossip key: run federator keyring rotate on a replica of region %s",
			s.Known.Authority()))
	case len(keys) > 1:
		return append(out, "it held both the current and the next gossip key, because a rotation is in progress: "+
			"run federator keyring rotate again when federator keyring status shows one key")
	}
	if err := s.RotateKeyring(ctx, nil); err != nil {
		return append(out,
			fmt.Sprintf("it held the gossip key, and a rotation could not be started (%v): run federator keyring rotate", err))
	}
	return append(out, "it held the gossip key: a rotation has started, see federator keyring status")
}

// revoke asks the authority region to revoke the replica's key in all regions.
func (s *Service) revoke(ctx context.Context, r catalog.Replica) error {
	return apierror.Refused(s.Revoke(ctx, r, s.Meta(ctx).Actor, s.Meta(ctx).From))
}

// afterLoss returns warnings about what the region would lose with the replica.
func (s *Service) afterLoss(leaver catalog.Replica, replicas []catalog.Replica) []string {
	stats := s.Stats()
	voters, usable := 0, 0
	for _, server := range stats.Servers {
		if server.Voter {
			voters++
		}
	}
	for _, c := range replicas {
		if c.Name != leaver.Name && s.answers(c) && !s.hasHungDisk(c) {
			usable++
		}
	}
	return lossWarnings(s.Self.Region, leaver.Name, len(replicas)-1, usable, voters,
		consensus.RoleOf(stats, leaver.RaftID()) != "standby")
}

// lossWarnings implements [Service.afterLoss]. Of the remaining replicas, usable are reachable; voters
// is the current number of voters, and leaverVotes says whether the leaver is one.
func lossWarnings(region, leaver string, remaining, usable, voters int, leaverVotes bool) []string {
	switch need := (max(voters-1, 1))/2 + 1; { // a majority of the voters that remain
	case remaining == 0:
		return []string{fmt.Sprintf("%s is the last replica of region %s, so no replica would be left to serve it; "+
			"to remove the region, run federator region delete %s in another region", leaver, region, region)}
	case leaverVotes && usable < need:
		return []string{fmt.Sprintf("without %s only %d of the %d other replicas of region %s answer, and %d are needed for a quorum; "+
			"start those that federator members lists as dead, or remove them if they are permanently lost: federator leave NAME",
			leaver, usable, remaining, region, need)}
	}
	return nil
}

// awaitGone waits for the leader to take a replica out of Raft, for a bounded time, and returns the names of the voters then.
func (s *Service) awaitGone(ctx context.Context, raftID string) []string {
	ctx, cancel := context.WithTimeout(ctx, leaveWait)
	defer cancel()
	for {
		servers := s.Stats().Servers
		isLeaver := func(m state.Server) bool { return m.ID == raftID }
		if raftID == s.Self.RaftID() && s.isUnknown() { // a removed replica may never receive the new configuration
			servers = slices.DeleteFunc(servers, isLeaver)
		}
		if !slices.ContainsFunc(servers, isLeaver) || ctx.Err() != nil {
			return votersOf(servers)
		}
		wait.For(ctx, leavePoll)
	}
}

// isUnknown reports whether the other replicas say that this one is neither registered nor in Raft.
func (s *Service) isUnknown() bool {
	region, ok := s.Raft.(interface{ Standing() (bool, bool, error) })
	if !ok {
		return false
	}
	unknown, _, _ := region.Standing()
	return unknown
}

func votersOf(servers []state.Server) []string {
	var out []string
	for _, m := range servers {
		if m.Voter {
			out = append(out, catalog.ReplicaName(m.ID))
		}
	}
	slices.Sort(out)
	return out
}

// recordDeparture tells the leader that a replica is leaving, which starts the handover of its leadership and its vote. The
// record also makes the other regions reject the replica once it is removed.
func (s *Service) recordDeparture(ctx context.Context, leaver catalog.Replica) error {
	if s.Provenance == nil {
		return nil
	}
	return apierror.Refused(s.Provenance.RecordDeparture(ctx, s.Meta(ctx), leaver))
}
