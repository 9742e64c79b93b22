package registry

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/replication"
)

// RenewEpoch returns the leader's task that starts a new epoch after the region was recovered or restored. A higher epoch makes
// the other regions replace their copies of this region's data.
//
// The authority region issues its own epoch, after it has asked the other regions. It waits for unreachable ones until
// [catchUpWait] after waitStart. The caller passes the time at which this replica became the leader.
//
// takeBack is the last chance to read the other regions' copies. The epoch begins only when it has succeeded.
func (a *Registry) RenewEpoch(
	waitStart time.Time, highestEpoch func(present uint64) uint64, takeBack func(context.Context) error,
) func(context.Context) error {
	var epoch uint64 // issued, and not begun yet; obtaining it can take most of one run
	return func(ctx context.Context) (err error) {
		about := a.Region.About()
		if !about.NeedsEpoch {
			epoch = 0
			return nil
		}
		about.Epoch = highestEpoch(about.Epoch)
		if a.isUntrusted() { // other regions reject this one until its CA is certified again, so the wait starts over
			waitStart = time.Now()
		}
		obtainEpoch := a.requestEpoch
		if about.Authority && about.Successor == "" {
			obtainEpoch = func(ctx context.Context, about state.About) (uint64, error) {
				return a.issueEpoch(ctx, about, waitStart)
			}
		}
		if epoch <= about.Epoch {
			if epoch, err = obtainEpoch(ctx, about); err != nil {
				return err
			}
		}
		if err := takeBack(ctx); err != nil {
			return err
		}
		return a.Region.Write(ctx, &state.SetEpoch{Epoch: epoch})
	}
}

// issueEpoch issues a new epoch to the authority region itself.
// It first asks the other regions for the highest epoch that they have seen.
func (a *Registry) issueEpoch(ctx context.Context, about state.About, waitStart time.Time) (uint64, error) {
	highest, err := a.learnFromRegions(ctx, about.Epoch, waitStart)
	if err != nil {
		return 0, err
	}
	result, err := a.Region.Propose(ctx, a.Region.Meta(), &state.NextEpoch{
		Region:  about.Region,
		Founder: identity.SPKIKeyID(a.Members.Self.PublicKey).String(), // identifies the replica that recovered the region
		Attempt: a.Members.Self.DiskID + fmt.Sprint(about.Epoch),       // a retry has the same Attempt, and so gets the same epoch
		AtLeast: highest + 1,
		Seed:    &a.Members.Self, // the replica at which the other regions reach this one
	})
	if err != nil {
		return 0, err
	}
	issued, err := state.Value[state.Issued](result)
	return issued.Epoch, err
}

// requestEpoch asks the authority region for an epoch.
func (a *Registry) requestEpoch(ctx context.Context, about state.About) (uint64, error) {
	seed := enroll.ReplicaToWire(&a.Members.Self)
	seed.PublicKey = a.Members.Self.PublicKey
	req := &pb.NextEpochRequest{Region: about.Region, Epoch: about.Epoch, Founder: identity.SPKIKeyID(a.Members.Self.PublicKey).String(), Reason: "recovered", Seed: seed}
	answer, err := Ask(ctx, a, 5*time.Second, func(ctx context.Context, c *grpc.ClientConn) (*pb.NextEpochResponse, error) {
		return pb.NewFederationClient(c).NextEpoch(ctx, req)
	})
	if err != nil {
		return 0, fmt.Errorf("ask the authority region %s: %w", a.Members.Authority(), err)
	}
	a.Certs.LearnTrust(answer.GetTrustList())
	return answer.GetRegion().GetEpoch(), nil
}

// NextEpoch issues a new epoch to the caller's region.
//
// The epoch must be higher than any in which the region has published, or other regions would ignore its new data as old. The
// caller's own epoch does not ensure that, because it comes from a backup or a copy. So the epoch that this replica has seen on
// the region's stream counts too. A retry gets the same epoch, but only until the region has published in it. The same request
// after that means that the same copy was put back a second time, which needs another epoch.
func (a *Registry) NextEpoch(ctx context.Context, id identity.ID, req *pb.NextEpochRequest) (*pb.NextEpochResponse, error) {
	seed, err := enroll.ReplicaFromWire(req.GetSeed())
	if err != nil {
		return nil, fmt.Errorf("%w: seed: %w", enroll.ErrInvalid, err)
	}
	seed.PublicKey = req.GetSeed().GetPublicKey()
	if seed.Region != id.Region || req.GetEpoch() >= state.MaxEpoch {
		return nil, fmt.Errorf("%w: expected a seed of region %s and an epoch below %d, found one of %s and %d", enroll.ErrInvalid, id.Region, uint64(state.MaxEpoch), seed.Region, req.GetEpoch())
	}
	lastPublished := min(a.Members.Catalog.Version(req.GetRegion()).Epoch, state.MaxEpoch-1) // leaves room for one more epoch
	highestUsed := max(req.GetEpoch(), lastPublished)
	// A repeated attempt gets the same epoch. The attempt changes if another replica (the founder) recovers the region,
	// or once the region has published in the issued epoch.
	attempt := fmt.Sprintf("%s@%d", req.GetFounder(), highestUsed)
	_, err = a.Region.Propose(ctx, state.Meta{Actor: id.String(), From: req.GetReason()}, &state.NextEpoch{
		Region: req.GetRegion(), Founder: req.GetFounder(), Attempt: attempt, AtLeast: highestUsed + 1, Seed: &seed,
	})
	if err != nil {
		return nil, err
	}
	return &pb.NextEpochResponse{Region: replication.RegionToPB(a.Region.Record(req.GetRegion())), TrustList: a.Certs.AgreedTrust()}, nil
}
