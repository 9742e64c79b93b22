package rotator

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/registry"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

// takeOver activates the spare root, and makes the local region the authority. The command line calls it twice: a dry run returns
// the encrypted spare key, and the second call brings that key back, decrypted with the operator's recovery key.
func (r *Rotator) takeOver(ctx context.Context, req *pb.ForwardCAChangeRequest) (*pb.ChangeCAResponse, error) {
	change := req.GetChange()
	r.exchangeWith(ctx, r.Members.Others()) // other regions may have received a newer plan before the authority region was lost
	self := r.Members.Self.Region
	stolen := change.GetAction() == taint
	switch former := r.authority(); {
	case r.Certs.IsRevoked() || r.Members.Removed(self, r.Region.About().Epoch):
		// A removed region must not take over. Its trust list would revoke its own CA, so no region could talk to the new authority.
		return nil, failedPrecondition("region %s was removed from the federation; run this in a region that is a member", self)
	case former == self && !stolen && r.Authority.HoldsRoot():
		return nil, failedPrecondition("region %s is the authority region already; if the root was stolen, run federator ca taint root", self)
	case former != self && !change.GetForce() && r.Authority.Answers(former):
		return nil, failedPrecondition("the authority region %s still answers; for a planned move, run there: federator ca handover NEW-REGION; to take over anyway, pass --force", former)
	}
	rev := &revision{ // collects the new plan and secrets, which moveAuthority writes to Raft
		rootGeneration:    r.secret(keystore.SecretRoot).Generation,
		lineageGeneration: r.secret(keystore.SecretLineage).Generation,
	}
	rev.now = r.Certs.Clock.Now()
	rev.plan = r.Certs.Plan().Successor()
	var sealedSpare []byte
	if spare := rev.plan.ReadySpare(); spare != nil {
		sealedSpare = r.spare(spare)
	}
	isOnlyMember := !slices.ContainsFunc(r.Certs.Verifier.List().Intermediates, func(in identity.ListedIntermediate) bool { return in.Region != self })
	order := orderOf(change)
	order.Level = rotation.Root
	effects, err := rev.plan.TakeOver(self, order, stolen, rev.now) // effects describes the change to the operator
	switch {
	case err != nil:
		return nil, failedPrecondition("%v", err)
	case sealedSpare == nil && isOnlyMember:
		// Only a removed region can have told this one of the newer roots. Without that news, the backup's root stays in force.
		return nil, failedPrecondition("the spare root is newer than the data of region %s, and no other region is a member; restore a newer backup. "+
			"If there is none, stop the agents of the removed regions, restore the same backup again, and remove those regions again", self)
	case sealedSpare == nil:
		return nil, failedPrecondition("region %s has not received the spare root; run this in another region, with --force if the authority region still answers", self)
	}
	if change.GetDryRun() {
		return &pb.ChangeCAResponse{Plan: effects, SealedSpare: sealedSpare}, nil
	}
	// Omit the underlying errors, because they may quote the key.
	if json.Unmarshal(change.GetSpareKey(), &rev.rootSecret) != nil || rev.useRoot(rev.plan.Root.Active()) != nil {
		return nil, failedPrecondition("expected the key of the spare root %s, found another; run the command again", rev.plan.Root.Active().ID.Short())
	}
	rev.entries = entriesOf(req, effects)
	return &pb.ChangeCAResponse{Plan: effects}, r.moveAuthority(ctx, rev, r.inheritedRegistry(rev), rotation.TakeoverLead)
}

// inheritedRegistry returns the registry with which a takeover begins. That is normally the copy of the former authority region's.
//
// A restored or new region has no such copy if that region is lost, or has handed its role over since the backup. It then derives the
// members from the signed plan. Before it publishes them, it takes the newer records of the regions that answer; see
// [registry.Registry.RenewEpoch].
func (r *Rotator) inheritedRegistry(rev *revision) []*catalog.Region {
	regions, self := r.Members.Registry(), r.Members.Self.Region
	if slices.ContainsFunc(regions, func(region *catalog.Region) bool { return region.Name == self }) {
		return regions
	}
	regions = nil
	for _, history := range rev.plan.Regions {
		regions = append(regions, r.derivedRecord(history.Region, history.Epoch, history.Active(), rev.now))
	}
	if signer, ok := r.Keystore.Signer(); ok && rev.plan.Region(self) == nil { // the plan gets a region a moment after its join
		ca := &rotation.Key{ID: signer.KeyID(), Certificate: signer.Certificate.Raw}
		regions = append(regions, r.derivedRecord(self, signer.Epoch, ca, rev.now))
	}
	return regions
}

// derivedRecord returns the registry's record of a region of which only the CA is certain.
func (r *Rotator) derivedRecord(name string, epoch uint64, ca *rotation.Key, now time.Time) *catalog.Region {
	region := &catalog.Region{
		Name:         name,
		Epoch:        max(epoch, r.Members.Catalog.Version(name).Epoch),
		Founder:      ca.ID.String(), // the founder's key is unknown, and no join may match this one
		Intermediate: ca.Certificate,
		Since:        now.Add(-time.Hour), // unknown, but a region that has just joined would count as reachable
	}
	for _, replica := range slices.Concat(r.Members.Seeds, r.Members.Of(name)) {
		if replica.Region == name && replica.Cluster != "" { // of a replica that has only called, just the address is known
			region.Seed = &replica
			region.Clusters = append(region.Clusters, replica.Cluster)
		}
	}
	r.Members.Catalog.Records(name, catalog.RecordCluster, func(record *catalog.Record) bool {
		region.Clusters = append(region.Clusters, record.Cluster.Name)
		return true
	})
	region.Clusters = slices.Compact(slices.Sorted(slices.Values(region.Clusters)))
	return region
}

// moveAuthority makes the local region the authority region, with a registry. The sequence of its trust list rises by lead, to
// outrank any list that the former authority region signed but did not deliver.
func (r *Rotator) moveAuthority(ctx context.Context, rev *revision, regions []*catalog.Region, lead uint64) (err error) {
	if err := rev.root.Test(rev.now); err != nil {
		return failedPrecondition("the root cannot sign: %v", err)
	}
	move := &state.MoveAuthority{To: r.Members.Self.Region}
	for _, region := range regions {
		move.Registry = append(move.Registry, *region)
	}
	list := registry.DesiredList(r.Members.TrustDomain, r.Certs.Verifier.List(), regions, rev.plan, rev.now)
	list.Sequence += lead
	if move.List, err = rev.root.SignList(list); err != nil {
		return err
	}
	if move.Secrets.Secrets, err = r.writesOf(rev); err != nil {
		return err
	}
	if err := r.audited(ctx, rev.entries, func() error { return r.Region.Write(ctx, move) }); err != nil {
		return err
	}
	r.mu.Lock()
	r.leadsSince = time.Now()
	r.mu.Unlock()
	r.Certs.LearnAgreed() // applies the trust list that was just written to Raft
	r.exchangeWith(ctx, r.Members.Others())
	return nil
}

// exchangeWith exchanges the trust list and the plan with all replicas of some regions at once.
func (r *Rotator) exchangeWith(ctx context.Context, regions []string) {
	var all sync.WaitGroup
	for _, region := range regions {
		for _, replica := range r.Members.Of(region) {
			all.Go(func() { r.Certs.ExchangeTrust(ctx, replica) })
		}
	}
	all.Wait()
}
