package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/regionpb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/rpc"
)

// transferTimeout limits how long the leader tries to hand over.
const transferTimeout = 10 * time.Second

// Leadership implements [regionpb.LeadershipServer].
type Leadership struct {
	regionpb.UnimplementedLeadershipServer
	Self   catalog.Replica
	Region *consensus.Region
	// Alive reports whether a replica of the region answers heartbeats.
	Alive func(name string) bool
	// Meta identifies the operator of a call for the audit trail.
	Meta func(context.Context) state.Meta
}

// Feature returns what the service adds to a replica.
func (s *Leadership) Feature() feature.Feature {
	return feature.Feature{Register: func(r grpc.ServiceRegistrar) { regionpb.RegisterLeadershipServer(r, s) }}
}

// Transfer moves the leadership, and records that in the audit trail.
func (s *Leadership) Transfer(ctx context.Context, req *regionpb.TransferRequest) (out *regionpb.TransferResponse, err error) {
	if err := s.Region.CatchUp(ctx); err != nil { // this waits for a leader
		return nil, apierror.Refused(err)
	}
	if s.Region.IsLeader() {
		out, err = s.handOver(ctx, req.GetTo(), s.Self.Name)
	} else {
		out, err = consensus.OnLeader(ctx, s.Region, func(ctx context.Context, c *grpc.ClientConn) (*regionpb.TransferResponse, error) {
			return regionpb.NewLeadershipClient(c).HandOver(ctx, req)
		})
	}
	if err != nil || out.GetLeader() == out.GetPreviousLeader() {
		return out, err
	}
	entry := &state.Audit{Action: "transfer-leadership", Target: "region " + s.Self.Region, Detail: "from " + out.GetPreviousLeader() + " to " + out.GetLeader()}
	if _, err := s.Region.Propose(ctx, s.Meta(ctx), entry); err != nil {
		return nil, apierror.Refused(fmt.Errorf("the leadership went to %s, which has not confirmed a write yet: %w", out.GetLeader(), err))
	}
	return out, nil
}

// HandOver moves the leadership for the operator of another replica.
func (s *Leadership) HandOver(ctx context.Context, req *regionpb.TransferRequest) (*regionpb.TransferResponse, error) {
	caller, _ := rpc.PeerID(ctx)
	if !s.Region.Registered(caller.Name) {
		return nil, s.Region.NotRegistered(caller.Name)
	}
	return s.handOver(ctx, req.GetTo(), caller.Name)
}

// handOver runs on the leader. asked is the replica that the operator is connected to.
func (s *Leadership) handOver(ctx context.Context, to, asked string) (*regionpb.TransferResponse, error) {
	out := &regionpb.TransferResponse{Region: s.Self.Region, PreviousLeader: s.Self.Name, Leader: s.Self.Name}
	if !s.Region.IsLeader() {
		return nil, unmet("the leader has just changed; see federator members, and try again")
	}
	if to == s.Self.Name {
		return out, nil
	}
	var members []member
	for _, server := range s.Region.Servers() {
		name := catalog.ReplicaName(server.ID)
		works := name != s.Self.Name && s.Alive(name) && !s.Region.HasHungDisk(name)
		members = append(members, member{id: server.ID, name: name, voter: server.Voter, works: works})
	}
	target, err := successor(members, to, asked)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	// Raft gives an attempt only the time of one election, and the transfer can succeed after that.
	for ctx.Err() == nil {
		switch leader, known := s.Region.Leader(); {
		case s.Region.IsLeader():
			err = s.Region.TransferLeadershipTo(target.id)
		case known && leader != s.Self.RaftID():
			out.Leader = catalog.ReplicaName(leader)
			if to != "" && out.Leader != to {
				return nil, unmet("replica %s won the election instead of %s; try again", out.Leader, to)
			}
			return out, nil
		}
		wait.For(ctx, 50*time.Millisecond)
	}
	return nil, unmet("replica %s has not taken over within %s (last error: %v); see whether it has caught up: federator check", target.name, transferTimeout, err)
}

// member is a replica of the region.
type member struct {
	id, name string
	voter    bool
	// works is true if it is not the leader, answers, and has no hung disk.
	works bool
}

// successor returns the voter of that name. Without a name it chooses one, and avoids the replica that the operator is
// connected to, because that is likely to be the one that needs maintenance.
func successor(members []member, name, asked string) (member, error) {
	if name != "" {
		i := slices.IndexFunc(members, func(m member) bool { return m.name == name })
		switch {
		case i < 0:
			var names []string
			for _, m := range members {
				names = append(names, m.name)
			}
			return member{}, apierror.Missing("replica", name, names)
		case !members[i].voter:
			return member{}, unmet("replica %s is a standby, and only a voter can lead; see the voters: federator members", name)
		case !members[i].works:
			return member{}, unmet("replica %s does not answer, or its disk hangs; see why: federator check", name)
		}
		return members[i], nil
	}
	fit := slices.DeleteFunc(slices.Clone(members), func(m member) bool { return !m.voter || !m.works })
	if len(fit) == 0 {
		return member{}, unmet("the region has no other working voter, which requires three replicas; see their roles: federator members")
	}
	slices.SortFunc(fit, func(a, b member) int { return strings.Compare(a.name, b.name) })
	if fit[0].name == asked && len(fit) > 1 {
		return fit[1], nil
	}
	return fit[0], nil
}

func unmet(format string, args ...any) error {
	return status.Errorf(codes.FailedPrecondition, format, args...)
}
