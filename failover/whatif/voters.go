package whatif

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/quorum"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/peering/membership"
)

// regionTimeout is how long a region may take to list its voters. It leaves time for a second replica.
const regionTimeout, replicaTimeout = 3 * time.Second, 1500 * time.Millisecond

// Member is a replica with its role in its region's Raft group.
type Member struct {
	Name, Cluster, Zone string
	Voter, Unreachable  bool
}

// Voters finds out which replicas vote. Only a region's own replicas know that, so it asks the other regions.
type Voters struct {
	whatifpb.UnimplementedVotersServer
	Members *membership.Members
	Peers   *membership.Peers
	Stats   func() state.Stats
	// Alive knows only the replicas of this region.
	Alive func(replica string) bool
}

// ListVoters implements [whatifpb.VotersServer].
func (v *Voters) ListVoters(context.Context, *whatifpb.ListVotersRequest) (*whatifpb.VoterList, error) {
	list := &whatifpb.VoterList{}
	for _, server := range v.Stats().Servers {
		if !server.Voter {
			continue
		}
		name := catalog.ReplicaName(server.ID)
		list.Voters = append(list.Voters, name)
		if name != v.Members.Self.Name && !v.Alive(name) {
			list.Unreachable = append(list.Unreachable, name)
		}
	}
	return list, nil
}

// ByRegion returns [World.Members] for the regions that have replicas in several clusters.
func (v *Voters) ByRegion(ctx context.Context, c *catalog.Conditions) map[string][]Member {
	ctx, cancel := context.WithTimeout(ctx, regionTimeout)
	defer cancel()
	byRegion := map[string][]Member{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, region := range c.Regions() {
		replicas := membership.Distinct(v.Members.Of(region))
		if !slices.ContainsFunc(replicas, func(r catalog.Replica) bool { return r.Cluster != replicas[0].Cluster }) {
			continue
		}
		asking.Go(func() {
			members := membersOf(replicas, v.ask(ctx, c, region, replicas))
			mu.Lock()
			defer mu.Unlock()
			byRegion[region] = members
		})
	}
	asking.Wait()
	return byRegion
}

// ask returns nil if the region does not answer.
func (v *Voters) ask(ctx context.Context, c *catalog.Conditions, region string, replicas []catalog.Replica) (list *whatifpb.VoterList) {
	request := &whatifpb.ListVotersRequest{}
	switch {
	case region == v.Members.Self.Region:
		list, _ = v.ListVoters(ctx, request)
	case c.Reach[region] == catalog.Reachable:
		list, _ = membership.Ask(ctx, v.Peers, replicas, replicaTimeout, func(ctx context.Context, conn *grpc.ClientConn) (*whatifpb.VoterList, error) {
			return whatifpb.NewVotersClient(conn).ListVoters(ctx, request)
		})
	}
	return list
}

// membersOf returns nil if the list has no voter, or one that is not among the replicas.
func membersOf(replicas []catalog.Replica, list *whatifpb.VoterList) (members []Member) {
	voters := 0
	for _, r := range replicas {
		m := Member{Name: r.Name, Cluster: r.Cluster, Zone: r.Zone}
		m.Voter = slices.Contains(list.GetVoters(), r.Name)
		m.Unreachable = slices.Contains(list.GetUnreachable(), r.Name)
		members = append(members, m)
		if m.Voter {
			voters++
		}
	}
	if voters == 0 || voters != len(list.GetVoters()) {
		return nil
	}
	return members
}

// quorumLosses returns the regions that would lose their quorum together with a cluster.
func (w *World) quorumLosses(lost Outage) (out []*whatifpb.QuorumLoss) {
	for _, region := range slices.Sorted(maps.Keys(w.Members)) {
		members := w.Members[region]
		losesVoter := slices.ContainsFunc(members, func(m Member) bool { return m.Voter && lost.covers(region, m.Cluster, "") })
		if !losesVoter {
			continue
		}
		var replicas []quorum.Replica
		var alreadyMissing []string
		for _, m := range members {
			replicas = append(replicas, quorum.Replica{Cluster: m.Cluster, Voter: m.Voter})
			if m.Unreachable && !lost.covers(region, m.Cluster, m.Zone) {
				alreadyMissing = append(alreadyMissing, m.Name)
			}
		}
		isLost := func(i int) bool { return lost.covers(region, members[i].Cluster, members[i].Zone) }
		loss, losesQuorum := quorum.Without(replicas, isLost)
		cause, cures := loss.Cause(), quorum.Cures
		if !losesQuorum { // the layout is sound, but the region may be weakened now
			loss, losesQuorum = quorum.Without(replicas, func(i int) bool { return isLost(i) || members[i].Unreachable })
			cause = fmt.Sprintf("%d of the region's %d voters would be missing, including the unreachable %s",
				loss.Lost, loss.Voters, brief.List(alreadyMissing, 5))
			cures = "bring the unreachable voters back first; see federator check"
		}
		if losesQuorum {
			out = append(out, &whatifpb.QuorumLoss{
				Region:    region,
				Clusters:  loss.Clusters,
				Cause:     cause,
				Stops:     loss.Stops(),
				Continues: quorum.Continues,
				Cures:     cures,
			})
		}
	}
	return out
}

// unknownVoters returns a note on the regions that would lose a cluster, and whose voters are unknown.
func (w *World) unknownVoters(outages []Outage) []string {
	var regions []string
	for _, place := range slices.Concat(outages...) {
		if members, hasSeveralClusters := w.Members[place.Region]; place.Cluster != "" && hasSeveralClusters && members == nil {
			regions = append(regions, place.Region)
		}
	}
	if len(regions) == 0 {
		return nil
	}
	slices.Sort(regions)
	return []string{"the loss of a cluster may cost " + brief.List(slices.Compact(regions), 5) +
		" its quorum; the voters there are unknown, because the replicas did not answer"}
}
