package admission

import (
	"slices"

	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/limits"
)

// withinLimits refuses a join that would exceed a supported limit of the federation. region is the local one, or a new one.
func (a *Admission) withinLimits(region, cluster, name string) error {
	regions := a.Members.Regions()
	join := limits.Join{NewRegion: !slices.Contains(regions, region), NewCluster: true}
	// An existing remote region occurs only when its first replica retries the join, which adds no replica.
	join.NewReplica = join.NewRegion || region == a.Members.Self.Region
	for _, r := range a.Members.Registry() {
		if r.Name == region && slices.Contains(r.Clusters, cluster) {
			join.NewCluster = false
		}
	}
	for _, r := range a.Region.Replicas() {
		if r.Region != region {
			continue
		}
		join.NewReplica = join.NewReplica && r.Name != name
		if r.Cluster == cluster && a.Gossip.Alive(r.Name) {
			join.LiveInCluster++
		}
	}
	return consensus.EnrollError(limits.Measure(a.Members.Catalog, regions).CheckJoin(join))
}
