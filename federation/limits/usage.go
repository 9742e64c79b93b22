package limits

import (
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/federation/state"
)

// Usage is the size of a federation, as one replica knows it.
type Usage struct {
	Regions, Clusters int
	// Replicas counts those of all regions, and RegionReplicas those of the local region.
	Replicas, RegionReplicas     int
	Services, Endpoints, Objects int
}

// Measure returns the size of the federation in a catalog. regions are its members.
func Measure(c *catalog.Catalog, regions []string) Usage {
	conditions := c.Conditions()
	u := Usage{Regions: len(regions), Clusters: len(conditions.ClusterRegion), Objects: c.CountObjects(isLimited)}
	u.Services, u.Endpoints = c.Size()
	for _, region := range regions {
		c.Records(region, catalog.RecordReplica, func(*catalog.Record) bool {
			u.Replicas++
			if region == conditions.Region {
				u.RegionReplicas++
			}
			return true
		})
	}
	return u
}

// Uses pairs every limit with its current use.
func (u Usage) Uses() []Use {
	return []Use{
		{Regions, u.Regions}, {Clusters, u.Clusters}, {Replicas, u.Replicas}, {RegionReplicas, u.RegionReplicas},
		{Services, u.Services}, {Endpoints, u.Endpoints}, {Objects(u.Regions), u.Objects},
	}
}

// isLimited reports whether a kind counts as a route or policy. The other kinds are needed to operate a
// federation, as evacuations and operators are, or have limits of their own.
func isLimited(kind catalog.ObjectKind) bool {
	switch kind {
	case catalog.KindPolicy, catalog.KindClusterPolicy, catalog.KindMTLS, catalog.KindClusterMTLS, catalog.KindAccessPolicy, catalog.KindClusterAccessPolicy:
		return true
	}
	_, isTraffic := traffic.KindOf(string(kind))
	return isTraffic || kind.Protocol() == raftprotocol.Ingress
}

// CheckObjects refuses a command that creates routes or policies beyond the limit. Changes and deletions pass.
func CheckObjects(c *catalog.Catalog, regions func() []string, cmd state.Command) error {
	var last *state.PutObject
	added := 0
	for _, put := range state.ObjectsWrittenBy(cmd) {
		old := c.Object(put.ObjectKey)
		switch exists := old != nil && !old.Deleted; {
		case !isLimited(put.Kind):
		case exists && put.Deleted:
			added--
		case !exists && !put.Deleted:
			added++
			last = put
		}
	}
	if added <= 0 {
		return nil
	}
	if err := Objects(len(regions())).check(c.CountObjects(isLimited), added); err != nil {
		return fmt.Errorf("%s cannot be created: %w", last.ObjectKey, err)
	}
	return nil
}

// fullCluster is the most replicas that "federator install" creates in one cluster.
const fullCluster = 9

// Join describes a replica that asks to join.
type Join struct {
	// NewRegion, NewCluster and NewReplica are false for what the federation already has, as when a join
	// is repeated.
	NewRegion, NewCluster, NewReplica bool
	// LiveInCluster is the number of the cluster's replicas that answer.
	LiveInCluster int
}

// CheckJoin refuses a join that adds to a resource at its limit. An existing cluster can always fill up to
// its usual number of replicas, so that lost ones can be replaced in a federation of any size.
func (u Usage) CheckJoin(j Join) error {
	if !j.NewReplica || !j.NewCluster && j.LiveInCluster < fullCluster {
		return nil
	}
	additions := []Use{{Replicas, u.Replicas}}
	if j.NewCluster {
		additions = slices.Insert(additions, 0, Use{Clusters, u.Clusters})
	}
	if j.NewRegion {
		additions = slices.Insert(additions, 0, Use{Regions, u.Regions})
	} else {
		additions = append(additions, Use{RegionReplicas, u.RegionReplicas})
	}
	for _, use := range additions {
		if use.Reached() {
			return use.refusal()
		}
	}
	if objects := Objects(u.Regions + 1); j.NewRegion && u.Objects > objects.Max && objects.Max < MaxObjects {
		return fmt.Errorf("with %d regions, %w", u.Regions+1, objects.refusal())
	}
	return nil
}
