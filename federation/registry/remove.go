package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/objects"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/peering/rpc"
)

const (
	// silenceWait is how much later than the requesting region a voting region may detect that a region is unreachable.
	silenceWait = 4 * time.Second
	// voteTimeout leaves time to ask a second replica of a region.
	voteTimeout = 2*silenceWait + 2*time.Second
	// confirmedFor is how long operators have to confirm a removal in enough regions.
	confirmedFor = time.Hour
)

type statusError interface {
	error
	GRPCStatus() *status.Status
}

// Remove asks the authority region to remove a region, which requires a majority of the other regions. With
// force, the local region agrees even though that region's replicas answer.
func (a *Registry) Remove(ctx context.Context, region, actor, origin string, force bool) (*catalog.Region, error) {
	meta := state.Meta{Actor: actor, From: origin}
	if !force && a.Answers(region) {
		return nil, errAnswers(region)
	}
	if force {
		if err := a.confirm(ctx, meta, region); err != nil {
			return nil, err
		}
	}
	epoch := a.Members.Catalog.Version(region).Epoch
	if a.IsOurs() {
		return a.removeHere(ctx, region, epoch, meta)
	}
	const timeout = silenceWait + voteTimeout + time.Second // RemoveFor waits for the region to stop answering, and then for the votes
	answer, err := Ask(ctx, a, timeout, func(ctx context.Context, c *grpc.ClientConn) (*pb.RemoveRegionResponse, error) {
		return pb.NewFederationClient(c).RemoveRegion(ctx, &pb.RemoveRegionRequest{
			Region: region, Epoch: epoch, Actor: actor, Origin: origin, Force: force,
		})
	})
	if refusal, ok := errors.AsType[statusError](err); ok && rpc.Reason(refusal) == notAgreed {
		return nil, refusal // without Ask's remark that the replica does not answer
	}
	if err != nil {
		return nil, fmt.Errorf("the authority region %s must remove it: %w", a.Members.Authority(), err)
	}
	return replication.RegionFromPB(answer.GetRegion())
}

// RemoveFor handles Remove for an operator of the caller's region.
func (a *Registry) RemoveFor(ctx context.Context, id identity.ID, req *pb.RemoveRegionRequest) (*pb.RemoveRegionResponse, error) {
	if !req.GetForce() && !becomesTrue(ctx, func() bool { return !a.Answers(req.GetRegion()) }) {
		return nil, rpc.Error(codes.FailedPrecondition, "STILL_ANSWERS", errAnswers(req.GetRegion()).Error())
	}
	record, err := a.removeHere(ctx, req.GetRegion(), req.GetEpoch(), state.Meta{Actor: OnBehalf(id, req.GetActor()), From: req.GetOrigin()})
	if err != nil {
		return nil, err
	}
	return &pb.RemoveRegionResponse{Region: replication.RegionToPB(record)}, nil
}

func errAnswers(region string) error {
	return fmt.Errorf("the replicas of region %s still answer: stop them and wait ten seconds, or confirm with --force in most of the other regions; a removed region can come back only by joining again", region)
}

// removeHere removes a region. heldEpoch is that of the region's data at the replica that was asked, or 0.
func (a *Registry) removeHere(ctx context.Context, region string, heldEpoch uint64, meta state.Meta) (*catalog.Region, error) {
	if err := a.Region.CatchUp(ctx); err != nil {
		return nil, err
	}
	if a.Region.About().NeedsEpoch { // the other regions' copies of the registry could still undo the removal
		return nil, rpc.Error(codes.FailedPrecondition, "RECOVERING",
			"the authority region was restored or recovered, and is still asking the other regions for its registry; try again in 15 s, or see federator check")
	}
	var removal state.Command = &state.RemoveRegion{Region: region}
	target := a.Region.Record(region)
	if target == nil {
		if heldEpoch == 0 || heldEpoch >= state.MaxEpoch {
			return nil, state.FromCode(state.ErrNotFound.Code, fmt.Sprintf("region %.64q is not registered", region))
		}
		// The region's admission was lost in a takeover or a restore, and so was the key of its founder. The other regions keep its
		// data until the registry says that it was removed.
		target = &catalog.Region{Name: region, Epoch: heldEpoch, Founder: identity.KeyID{}.String()}
		removal = &state.RegisterRegion{Region: region, Founder: target.Founder, Epoch: target.Epoch, Removed: true}
	}
	if !target.Removed && !target.Authority { // Raft ignores a repeated removal and refuses the authority's, so those need no vote
		if err := a.collectVotes(ctx, target); err != nil {
			return nil, err
		}
	}
	result, err := a.Region.Propose(ctx, meta, removal)
	if err == nil {
		err = a.Region.AwaitResult(ctx, a.Members.Catalog, result) // the record and the trust list come from this replica's state
	}
	if err != nil {
		return nil, err
	}
	record := a.Region.Record(region)
	if a.HoldsRoot() {
		if err := a.publishTrustNow(ctx); err != nil {
			return record, err
		}
	}
	// Only now, because the end of its evacuation must not send traffic to a region that is still a member.
	return record, objects.DeleteLeftovers(ctx, a.Region, a.Members.Catalog, meta, objects.OfRegion(target))
}

// collectVotes asks the other regions, and returns as soon as most of them agree.
func (a *Registry) collectVotes(ctx context.Context, target *catalog.Region) error {
	type answer struct {
		region string
		vote   vote
	}
	ctx, cancel := context.WithTimeout(ctx, voteTimeout)
	defer cancel()
	tally := ballot{target: target.Name, authority: a.Members.Self.Region, votes: map[string]vote{}}
	answers := make(chan answer)
	asked := 0
	for _, region := range a.Members.Regions() {
		if region != target.Name {
			tally.votes[region] = unanswered
			asked++
			go func() { answers <- answer{region, a.voteOf(ctx, region, target)} }()
		}
	}
	for range asked { // receives every answer, even after cancel, so that no goroutine is left blocked
		received := <-answers
		if !tally.hasMajority() {
			tally.votes[received.region] = received.vote
			// With --force, unreachable regions do not count as voters. An operator may pass it during the vote.
			tally.withoutSilent = a.confirmed(target.Name, target.Epoch)
		}
		if tally.hasMajority() {
			cancel()
		}
	}
	if !tally.hasMajority() {
		return rpc.Error(codes.FailedPrecondition, notAgreed, tally.refusal())
	}
	a.Log.Info("a majority of regions agreed to remove a region", "peer", target.Name, "agreed", tally.with(agrees))
	return nil
}

func (a *Registry) voteOf(ctx context.Context, region string, target *catalog.Region) vote {
	if region == a.Members.Self.Region {
		isMember := slices.Contains(a.Members.Regions(), target.Name)
		return voteFor(!isMember || a.Agrees(ctx, target.Name, target.Epoch))
	}
	if a.Silent(region) {
		return silent
	}
	replicas := a.Members.Of(region)
	answer, err := membership.Ask(ctx, a.Peers, replicas, voteTimeout/2, func(ctx context.Context, c *grpc.ClientConn) (*pb.VoteOnRemovalResponse, error) {
		return pb.NewFederationClient(c).VoteOnRemoval(ctx, &pb.VoteOnRemovalRequest{Region: target.Name, Epoch: target.Epoch})
	})
	if err != nil {
		return unanswered
	}
	return voteFor(answer.GetAgrees())
}

func voteFor(agreed bool) vote {
	if agreed {
		return agrees
	}
	return declines
}

// Agrees returns the local region's vote on a removal: yes if an operator has confirmed it here with --force, or if the region is
// unreachable. Isolation by a drill does not count, because any region can start a drill.
func (a *Registry) Agrees(ctx context.Context, region string, epoch uint64) bool {
	isolates := func(d catalog.DrillView) bool {
		return d.State == catalog.DrillRunning && d.Kind == catalog.DrillIsolate && d.Scope.Region == region
	}
	return becomesTrue(ctx, func() bool {
		return a.confirmed(region, epoch) || (a.Silent(region) && !slices.ContainsFunc(a.Members.Catalog.Drills(), isolates))
	})
}

func (a *Registry) confirmed(region string, epoch uint64) bool {
	last := a.Members.Catalog.Removal()
	return last.Region == region && last.Epoch == epoch && a.Members.Catalog.Now().Before(last.Until)
}

// confirm records an operator's confirmation in the local region, and replaces the previous one. A repetition
// within a minute writes nothing.
func (a *Registry) confirm(ctx context.Context, meta state.Meta, region string) error {
	next := catalog.Removal{Region: region, Until: a.Members.Catalog.Now().Add(confirmedFor)}
	last := a.Members.Catalog.Removal()
	next.Epoch = a.Members.Catalog.Version(region).Epoch // used only if the registry lacks the region
	for _, entry := range a.Members.Registry() {
		if entry.Name == region {
			next.Epoch = entry.Epoch
		}
	}
	if a.confirmed(region, next.Epoch) && next.Until.Sub(last.Until) < time.Minute {
		return nil
	}
	spec, err := json.Marshal(next)
	if err == nil {
		_, err = a.Region.Propose(ctx, meta, &state.PutObject{ObjectKey: catalog.ObjectKey{Kind: catalog.KindRemoval, Name: a.Members.Self.Region}, Spec: spec})
	}
	if err == nil {
		becomesTrue(ctx, func() bool { return a.confirmed(region, next.Epoch) }) // the catalog follows Raft
	}
	return err
}

// becomesTrue reports whether a condition holds within silenceWait.
func becomesTrue(ctx context.Context, holds func() bool) bool {
	for deadline := time.Now().Add(silenceWait); !holds(); {
		if time.Now().After(deadline) || !wait.For(ctx, 100*time.Millisecond) {
			return false
		}
	}
	return true
}
