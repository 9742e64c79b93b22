package objectapi

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/rpc"
)

const (
	// FoundingTime is how long a replica may have no region after it starts. It needs that time to read
	// its log, elect a leader and, if it is the first replica, create the region.
	FoundingTime = 10 * time.Second
	// proposeTimeout limits how long a change waits for the region's leader. It is shorter than the
	// command line's timeout, so that the user sees the reason.
	proposeTimeout = 15 * time.Second
	// settleWait limits how long a response waits until this replica serves the change.
	settleWait = 5 * time.Second
	settlePoll = 5 * time.Millisecond
)

// Raft is the replica's Raft node; see [state.Node].
type Raft interface {
	Read(func(*state.State))
	AwaitCatalog(context.Context, *catalog.Catalog) error
	AwaitResult(context.Context, *catalog.Catalog, state.Result) error
}

// Proposer submits commands to the region's Raft leader, and returns when they have been applied on this replica.
type Proposer interface {
	Propose(context.Context, state.Meta, state.Command) (state.Result, error)
	// CatchUp waits until this replica has applied every change that the region acknowledged before the call.
	CatchUp(context.Context) error
}

// Store reads and changes the region's state in the name of an operator. Its errors are gRPC errors.
type Store struct {
	Self        catalog.Replica
	TrustDomain string
	// Started is when the replica started.
	Started  time.Time
	Now      func() time.Time
	Catalog  *catalog.Catalog
	Known    *membership.Members
	Raft     Raft
	Proposer Proposer
	// Meta names the caller, for the audit trail.
	Meta func(context.Context) state.Meta
}

// Propose makes a change in the caller's name.
func (s *Store) Propose(ctx context.Context, cmd state.Command) (state.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	s.AwaitFounding(ctx)
	result, err := s.Proposer.Propose(ctx, s.Meta(ctx), cmd)
	if err != nil {
		return result, apierror.Refused(err)
	}
	s.AwaitCatalog(ctx)
	return result, nil
}

// ProposeAndShow is [Store.Propose] for a caller that answers from the catalog. It fails if that lacks the change.
func (s *Store) ProposeAndShow(ctx context.Context, cmd state.Command) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	result, err := s.Propose(ctx, cmd)
	if err != nil {
		return err
	}
	return apierror.Refused(s.Raft.AwaitResult(ctx, s.Catalog, result))
}

// Note writes an audit entry for a change that is made outside Raft, or by a command that is not audited.
func (s *Store) Note(ctx context.Context, action, target, detail string) (state.Result, error) {
	return s.Propose(ctx, &state.Audit{Action: action, Target: target, Detail: detail})
}

// CatchUp waits until this replica has every change that its region has acknowledged. A dry run skips
// this, so it works without a quorum.
func (s *Store) CatchUp(ctx context.Context, dryRun bool) error {
	if dryRun {
		return nil
	}
	if err := s.Proposer.CatchUp(ctx); err != nil {
		return apierror.Refused(err)
	}
	s.AwaitCatalog(ctx)
	return nil
}

// RequireRootAccess guards the calls by which an operator can obtain the keys of this region; see [catalog.RootAccess].
func (s *Store) RequireRootAccess(ctx context.Context) error {
	caller, _ := rpc.PeerOf(ctx)
	if caller.Issuer == "" { // the local socket
		return nil
	}
	if err := s.Known.CheckRootAccess(s.Self.Region, caller.Issuer); err != nil {
		return rpc.Error(codes.PermissionDenied, rpc.ReasonNotAllowed, err.Error())
	}
	return nil
}

// About describes the region. Its epoch is zero until the region exists.
func (s *Store) About() (about state.About) {
	s.Raft.Read(func(st *state.State) { about = st.About() })
	return about
}

// Replicas returns the replicas of this region, including this one, from the Raft state.
func (s *Store) Replicas() (out []catalog.Replica) {
	s.Raft.Read(func(st *state.State) {
		for _, r := range st.Replicas() {
			out = append(out, *r)
		}
	})
	return out
}

// AwaitFounding waits until the region exists, so that a command right after the start does not fail
// while the region is being created.
func (s *Store) AwaitFounding(ctx context.Context) {
	for s.About().Epoch == 0 && s.Now().Sub(s.Started) < FoundingTime && wait.For(ctx, settlePoll) {
	}
}

// AwaitCatalog waits briefly until the catalog has the writes that this replica has applied, so that a caller reads its own
// writes on this replica.
func (s *Store) AwaitCatalog(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, settleWait)
	defer cancel()
	_ = s.Raft.AwaitCatalog(ctx, s.Catalog)
}

// clusters returns the names of those in this region.
func (s *Store) clusters() (names []string) {
	s.Raft.Read(func(st *state.State) {
		for _, c := range st.Clusters() {
			names = append(names, c.Name)
		}
	})
	return names
}

// Cluster returns the named cluster, or the replica's own by default. It must belong to this region.
func (s *Store) Cluster(name string) (string, error) {
	name = cmp.Or(name, s.Self.Cluster)
	known := s.clusters()
	if slices.Contains(known, name) {
		return name, nil
	}
	if owner := s.Catalog.Conditions().ClusterRegion[name]; owner != "" {
		return "", apierror.Unmet("OTHER_REGION", "cluster %s belongs to region %s, but this replica is in region %s; "+
			"run the command on a replica of %s",
			name, owner, s.Self.Region, owner)
	}
	return "", apierror.Missing("cluster", name, known)
}
