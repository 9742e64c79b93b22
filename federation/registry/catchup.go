package registry

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/replication"
)

// catchUpWait is how long a restored or recovered authority region retries unreachable regions before it continues without them.
const catchUpWait = 10 * time.Second

// learnFromRegions updates a restored or recovered authority region from the other regions, before it issues
// or signs anything. It applies the newest trust list, and registers the regions that joined or were removed
// since the backup. It returns the highest known epoch of the local region. The wait starts at since.
func (a *Registry) learnFromRegions(ctx context.Context, epoch uint64, since time.Time) (uint64, error) {
	known, unreachable := a.queryRegions(ctx)
	if len(unreachable) > 0 && time.Since(since) < catchUpWait {
		return 0, fmt.Errorf("regions %v have not reported their copies of the registry and the trust list yet", unreachable)
	}
	if len(unreachable) > 0 {
		a.Log.Warn("continuing without some regions' copies of the registry and the trust list", "regions", unreachable)
	}
	highest := max(epoch, a.Members.Catalog.Version(a.Members.Self.Region).Epoch)
	list := a.Verifier.List()
	// Register the removed regions first, because other regions may have taken over their clusters.
	slices.SortStableFunc(known, func(a, b *catalog.Region) int { return removedFirst(a) - removedFirst(b) })
	for _, region := range known {
		if region.Name == a.Members.Self.Region {
			highest = max(highest, region.Epoch)
			continue
		}
		if !confirmedByList(list, region) {
			continue
		}
		err := a.Region.Write(ctx, &state.RegisterRegion{
			Region: region.Name, Founder: region.Founder, Clusters: region.Clusters, Intermediate: region.Intermediate,
			Seed: region.Seed, Epoch: region.Epoch, Removed: region.Removed,
		})
		if err != nil {
			return 0, fmt.Errorf("register region %s again: %w", region.Name, err)
		}
	}
	return min(highest, state.MaxEpoch-1), nil // leaves room for the next epoch
}

func removedFirst(r *catalog.Region) int {
	if r.Removed {
		return 0
	}
	return 1
}

// confirmedByList reports whether the signed trust list confirms the record that other regions have of a region.
func confirmedByList(list identity.List, region *catalog.Region) bool {
	cert, err := identity.ParseCertificate(region.Intermediate)
	if err != nil {
		return false
	}
	key := identity.CertKeyID(cert)
	if region.Removed {
		return slices.ContainsFunc(list.Revoked, func(v identity.Revocation) bool { return v.KeyID == key && v.Region == region.Name })
	}
	return slices.ContainsFunc(list.Intermediates, func(i identity.ListedIntermediate) bool { return i.KeyID == key && i.Region == region.Name })
}

// queryRegions asks every other region for its copy of the registry, and applies their trust lists. It
// returns the newest record of each region by name, and the regions that did not answer.
func (a *Registry) queryRegions(ctx context.Context) (known []*catalog.Region, unreachable []string) {
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, region := range a.Members.Others() {
		asking.Go(func() {
			a.Certs.AskTrust(ctx, region) // works even if the regions reject each other's certificates
			answer, err := membership.Ask(ctx, a.Peers, a.Members.Of(region), 2*time.Second, func(ctx context.Context, c *grpc.ClientConn) (*pb.GetDirectoryResponse, error) {
				return pb.NewFederationClient(c).GetDirectory(ctx, &pb.GetDirectoryRequest{Regions: []string{region}})
			})
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				unreachable = append(unreachable, region)
				return
			}
			a.Certs.LearnTrust(answer.GetTrustList())
			known = append(known, regionsOf(answer)...)
		})
	}
	asking.Wait()
	slices.Sort(unreachable)
	slices.SortFunc(known, func(a, b *catalog.Region) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), compareRecords(b, a))
	})
	return slices.CompactFunc(known, func(a, b *catalog.Region) bool { return a.Name == b.Name }), unreachable
}

// compareRecords orders two records of a region: by epoch, then removed after not removed, and then by the number of clusters.
func compareRecords(a, b *catalog.Region) int {
	switch {
	case a.Epoch != b.Epoch:
		return cmp.Compare(a.Epoch, b.Epoch)
	case a.Removed != b.Removed:
		return removedFirst(b) - removedFirst(a)
	}
	return len(a.Clusters) - len(b.Clusters) // a region's list of clusters only grows
}

func regionsOf(answer *pb.GetDirectoryResponse) (out []*catalog.Region) {
	for _, wire := range answer.GetRegions() {
		if region, err := replication.RegionFromPB(wire); err == nil {
			out = append(out, region)
		}
	}
	return out
}
