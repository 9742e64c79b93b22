package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/enroll"
)

// PublishTrust signs a new trust list when the registry or the rotation plan calls for one. It does nothing if this replica may
// not sign, or has not unsealed the root yet because it has just started or become a voter.
func (a *Registry) PublishTrust(ctx context.Context) error {
	if !a.HoldsRoot() || !a.MaySign() {
		return nil
	}
	return a.publishTrustNow(ctx)
}

// MaySign reports whether the local region may sign a trust list now. Only the authority region ever may.
//
// Each trust list must keep all revocations of the lists before it. An authority region that was restored from a backup may have
// an outdated list. If it signed at once, it would publish a list that lacks the later revocations and regions. So it waits until
// it has its new epoch, which it takes only after asking the other regions for their lists.
//
// There is one exception. If the region's CA or root was replaced after the backup, the other regions reject its certificates
// until it has signed again, so waiting would never end. The region can only know of that rejection from their newer list, so it
// already has what it was waiting for.
func (a *Registry) MaySign() bool {
	about := a.Region.About()
	return about.Authority && about.Successor == "" && (!about.NeedsEpoch || a.isUntrusted())
}

// isUntrusted reports whether the newest trust list refuses this replica.
func (a *Registry) isUntrusted() bool {
	_, err := a.Verifier.VerifyTrust(a.Certs.Source.Chain())
	return err != nil
}

// publishTrustNow publishes until the trust list matches the registry.
func (a *Registry) publishTrustNow(ctx context.Context) error {
	return a.changeTrust(ctx, a.Region.Meta(), func(regions []*catalog.Region, previous identity.List) identity.List {
		return DesiredList(a.Members.TrustDomain, previous, regions, a.Certs.Plan(), time.Now())
	})
}

// changeTrust publishes the list that edit builds from the registry and the newest known list, unless nothing
// has changed. It retries after a concurrent publication.
func (a *Registry) changeTrust(ctx context.Context, meta state.Meta, edit func([]*catalog.Region, identity.List) identity.List) error {
	for {
		var regions []*catalog.Region
		var signed []byte
		var generation uint64
		a.Region.Read(func(s *state.State) {
			regions = s.Regions()
			signed, generation = s.Trust()
		})
		a.Certs.LearnAgreed() // the plan must be at least as new as the list that was just read
		root, ok := a.Root()
		if !ok || !a.MaySign() {
			return fmt.Errorf("%w: this replica does not hold the root, or has not yet asked the other regions for the current trust list", enroll.ErrUnavailable)
		}
		published, err := identity.ReadList(signed)
		if err != nil {
			return fmt.Errorf("the current trust list: %w", err)
		}
		newest := newestList(published, a.Verifier.List())
		if a.mayHaveRival(root) {
			newest = withoutRemovalOf(a.Members.Self.Region, newest, published)
		}
		next := edit(regions, newest)
		// Unchanged content is signed again if Raft's list is behind, as after a restore, if a former root signed it, or if
		// some replicas have another list of the same sequence.
		isCurrent := published.Sequence == newest.Sequence && a.Verifier.Signer() == root.KeyID() && !a.Certs.HasRival()
		if sameTrust(published, next) && isCurrent {
			return nil
		}
		list, err := root.SignList(next)
		if err != nil {
			return err
		}
		_, err = a.Region.Propose(ctx, meta, &state.PutTrust{List: list, Expect: &generation})
		if !errors.Is(err, state.ErrConflict) || !wait.For(ctx, 10*time.Millisecond) {
			return err
		}
	}
}

// mayHaveRival reports whether this region has taken over, and the list in effect may be that of another takeover.
//
// Regions that take over on two sides of a partition activate the same spare root. The plan of one and the list of the other may
// then win. If that list has removed the plan's authority region, no member could sign again, so the removal is overruled. A removal
// by a later root always stands.
func (a *Registry) mayHaveRival(root *identity.Root) bool {
	plan := a.Certs.Plan()
	return plan.Version > rotation.TakeoverLead && plan.Authority == a.Members.Self.Region && a.Verifier.Signer() == root.KeyID()
}

// ExtendTrust publishes a trust list that also has some revocations, and the CAs of some regions that the registry lacks.
// [Registry.Reconcile] then registers those regions.
func (a *Registry) ExtendTrust(ctx context.Context, meta state.Meta, revoked []identity.Revocation, joined []identity.ListedIntermediate) error {
	return a.changeTrust(ctx, meta, func(regions []*catalog.Region, previous identity.List) identity.List {
		previous.Revoked = withRevocations(previous.Revoked, revoked...)
		for _, ca := range joined {
			if !previous.Lists(ca.KeyID) {
				previous.Intermediates = append(slices.Clip(previous.Intermediates), ca)
			}
		}
		return DesiredList(a.Members.TrustDomain, previous, regions, a.Certs.Plan(), time.Now())
	})
}
