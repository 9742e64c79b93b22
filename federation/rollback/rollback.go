// Package rollback notices that a region's data is older than what it has published, and gives the region a new epoch.
//
// That happens when the data directory of a region's only replica is put back from a copy. Nothing on the disk shows it, and the
// replica would use the same versions again for other changes. Only the other regions can tell. When they request a stream, they
// name a version that this region has not reached, or one that it has reached with other content.
//
// If a rollback still goes unnoticed, as on a full disk, the objects that the region wrote after the copy stay in effect, and check
// lists them as objects-disowned.
package rollback

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/membership"
)

// Detector compares the versions of this region that other regions hold with the Raft state. It is safe for concurrent use.
type Detector struct {
	Region   *consensus.Region
	Members  *membership.Members
	Peers    *membership.Peers
	Unserved *Unserved
	// Started is when this replica started.
	Started time.Time
	Log     *slog.Logger

	mu     sync.Mutex
	claims map[string]claim // by region
	// claimedEpoch is the highest epoch of any claim.
	claimedEpoch uint64
	// handled is set after a rollback was noted. A process starts from a copy only once, so no other region can force a second epoch.
	handled bool
	// supersededBy names replicas that continue the region without this one's knowledge.
	supersededBy []string
	// localRepair is when [Detector.VerifyCache] found a difference.
	localRepair time.Time
}

// claim is a version of the local region that another region holds.
type claim struct {
	version catalog.Version
	// forked is set if the local region has other content at that version.
	forked bool
}

// Contradicted notes that a region holds a version which this replica does not have, or has with other content. The region is
// the local one for this replica's own cache. It reports whether [Detector.Examine] will look at the claim.
func (d *Detector) Contradicted(region string, version catalog.Version, forked bool) (examined bool) {
	if !d.Members.Catalog.Trusts(region) {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.claims == nil {
		d.claims = map[string]claim{}
	}
	d.claimedEpoch = max(d.claimedEpoch, version.Epoch)
	if !d.handled && !d.claims[region].forked { // a later claim must not replace the evidence of a fork
		d.claims[region] = claim{version, forked}
	}
	return !d.handled
}

// HighestEpoch returns the highest epoch in which the region is known to have published, given its present one. A restored authority
// region may have forgotten that it has issued some. One region cannot use up all epochs by claiming a huge one.
func (d *Detector) HighestEpoch(present uint64) uint64 {
	const maxForgotten = 1000
	d.mu.Lock()
	defer d.mu.Unlock()
	return min(max(present, d.claimedEpoch), present+maxForgotten)
}

// IsSuperseded reports whether other replicas continue the region. This replica must then publish nothing.
func (d *Detector) IsSuperseded() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.supersededBy) > 0
}

// Examine checks one pending claim, and starts a new epoch if it proves a rollback. Every replica runs it.
//
// A missed rollback leaves the regions with different data under the same version. A false one drops the region's join tokens and
// interrupts its publishing. Most claims are harmless, because they reach a replica that has just started or lags behind its
// leader. So a claim is kept until there is a leader, and counts only if it still contradicts the state after catching up. It is
// ignored while the region already waits for a new epoch. A fork in an earlier epoch is ignored too, because the snapshot of the
// current epoch replaces that data.
func (d *Detector) Examine(ctx context.Context) error {
	d.Unserved.Forget()
	region, c, ok := d.nextClaim()
	if _, hasLeader := d.Region.Leader(); !ok || !hasLeader {
		return nil
	}
	var stored catalog.Version
	read := func() { d.Region.Read(func(s *state.State) { stored = s.Version() }) }
	read()
	if c.forked || c.version.Compare(stored) > 0 {
		if err := d.Region.CatchUp(ctx); err != nil {
			return err
		}
		read()
	}
	isAhead, forkedInThisEpoch := c.version.Compare(stored) > 0, c.forked && c.version.Epoch == stored.Epoch
	if !d.Region.About().NeedsEpoch && (isAhead || forkedInThisEpoch) {
		if err := d.confirm(ctx, region, c, stored); err != nil {
			return err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.claims[region] == c {
		delete(d.claims, region)
	}
	return nil
}

// nextClaim picks a pending claim at random, so that a region that cannot be asked does not hold up the others.
func (d *Detector) nextClaim() (region string, c claim, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for region, c := range d.claims {
		return region, c, !d.handled
	}
	return "", claim{}, false
}

func (d *Detector) confirm(ctx context.Context, region string, c claim, stored catalog.Version) error {
	unknown, err := d.unknownReplicas(ctx, region)
	if err != nil {
		return fmt.Errorf("ask region %s for this region's replicas: %w", region, err)
	}
	d.mu.Lock()
	d.supersededBy = unknown
	d.mu.Unlock()
	if len(unknown) > 0 {
		return nil
	}
	evidence := fmt.Sprintf("region %s holds version %s, and this region is at %s", region, c.version, stored)
	if c.forked {
		evidence = fmt.Sprintf("region %s holds other records at version %s", region, c.version)
	}
	err = d.Region.Write(ctx, &state.NoteRollback{Epoch: stored.Epoch, Started: d.Started, Evidence: evidence})
	if err != nil && !errors.Is(err, state.ErrStale) {
		return err
	}
	d.Log.Warn("the data of this region is older than what it has published; it continues in a new epoch", "evidence", evidence)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.handled = true
	return nil
}

// unknownReplicas returns the replicas of the local region that another region knows, and the Raft state does not.
//
// If there are any, the region has been restored elsewhere, or has grown since the copy was made. Those replicas have the newer
// data, and a new epoch would take the region away from them. That is not so for a replica that is older than one of this region's:
// it was lost before this region was restored, in an epoch that the authority region has forgotten.
func (d *Detector) unknownReplicas(ctx context.Context, region string) (names []string, err error) {
	self := d.Members.Self.Region
	registered := d.Region.Replicas()
	note := func(name, diskID string, joined time.Time) {
		isKnownOrReplaced := func(r *catalog.Replica) bool {
			return r.Name == name && r.DiskID == diskID || joined.Unix() > 0 && joined.Before(r.JoinedAt)
		}
		// An address that a caller has merely announced comes without a disk ID.
		if diskID != "" && !slices.ContainsFunc(registered, isKnownOrReplaced) {
			names = append(names, name)
		}
	}
	if region == self {
		for _, cached := range d.Members.Of(self) {
			note(cached.Name, cached.DiskID, cached.JoinedAt)
		}
		return names, nil
	}
	answer, err := membership.Ask(ctx, d.Peers, d.Members.Of(region), 2*time.Second, func(ctx context.Context, c *grpc.ClientConn) (*pb.GetDirectoryResponse, error) {
		return pb.NewFederationClient(c).GetDirectory(ctx, &pb.GetDirectoryRequest{Regions: []string{self}})
	})
	for _, r := range answer.GetReplicas() {
		note(r.GetName(), r.GetDiskId(), r.GetJoinedAt().AsTime())
	}
	return names, err
}
