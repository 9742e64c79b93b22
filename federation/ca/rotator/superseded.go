package rotator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/ca/superseded"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
)

// HandOverSuperseded sends the authority region the trust lists that a takeover has replaced, and whose revocations or new
// regions the current list lacks. That region's leader applies them again. Every replica runs it. It needs no valid certificate,
// because the current list may lack this region's CA.
func (r *Rotator) HandOverSuperseded(ctx context.Context) error {
	pending, err := r.Certs.Superseded.Review()
	if len(pending) == 0 {
		return err
	}
	if r.Region.IsLeader() && r.Authority.HoldsRoot() && r.Authority.MaySign() {
		return errors.Join(err, r.repeat(ctx, pending[0].Loss)) // one list in each run; Loss has what the current list lacks
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var sending sync.WaitGroup
	for _, to := range r.Members.Of(r.authority()) {
		sending.Go(func() {
			for _, p := range pending {
				request := &pb.ReportRequest{Trust: &pb.SignedTrust{
					List:           p.List,
					Lineage:        p.Lineage,
					ListSequence:   r.Certs.Verifier.List().Sequence,
					LineageVersion: r.Certs.Plan().Version,
				}}
				// The error is dropped, because "federator check" reports a list that stays pending.
				trust, _ := (&enroll.Joiner{Now: time.Now}).Report(ctx, to.PeerAddress, r.Members.TrustDomain, to.Region, request)
				r.Certs.Learn(trust)
			}
		})
	}
	sending.Wait()
	return err
}

// repeat applies the decisions that were lost with a superseded list. It changes the rotation plan last: repeating a taint also
// taints the root that signed that list, after which the list could not be verified for a retry.
func (r *Rotator) repeat(ctx context.Context, loss superseded.Loss) error {
	r.deciding.Lock()
	defer r.deciding.Unlock()
	meta := r.Region.Meta()
	meta.From = "a superseded trust list"
	r.Log.Warn("repeating the decisions of a superseded trust list", "removed", loss.Removed, "revoked", len(loss.RevokedKeys),
		"joined", len(loss.Joined), "tainted", loss.Tainted, "rotated", len(loss.Rotated))
	for _, region := range loss.Removed {
		if _, err := r.Region.Propose(ctx, meta, &state.RemoveRegion{Region: region}); err != nil {
			return fmt.Errorf("remove region %s again: %w", region, err)
		}
	}
	if err := r.Authority.ExtendTrust(ctx, meta, loss.RevokedKeys, loss.Joined); err != nil || !loss.ChangesPlan() {
		return err
	}
	rev, err := r.revise() // a copy of the rotation plan, to edit and commit
	if err != nil {
		return err
	}
	note := func(action, region string) {
		rev.entries = append(rev.entries, auditEntry{meta, state.Audit{Action: action, Target: "CA of " + region, Detail: "repeated"}})
	}
	for _, step := range loss.NewRegions {
		rev.plan.Apply(step, rev.now)
	}
	for _, region := range loss.Tainted {
		if _, err := rev.apply(&pb.ChangeCARequest{Action: taint, Level: string(rotation.Intermediate), Region: region}); err != nil {
			return err
		}
		note("ca-taint", region)
	}
	for _, region := range slices.Sorted(maps.Keys(loss.Rotated)) {
		rev.plan.AdoptActive(region, loss.Rotated[region], rev.now)
		note("ca-activate", region)
	}
	return r.commit(ctx, rev)
}
