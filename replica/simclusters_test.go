package replica

import (
	"context"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/admin"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/regionpb"
	"github.com/federator/federator/replica/operator"
)

// This file has the loss and the removal of one cluster of a region in a simFederation.

// loseCluster crashes the replicas of a machine's cluster, and permanently stops all but some of its endpoints. It does nothing
// unless a replica of another cluster of the region is running.
//
// If nothing else is wrong, each replica must serve exactly the cluster's running endpoints within five seconds, quorum or not.
func (f *simFederation) loseCluster(of *simNode, survivors int) {
	region, cluster := of.home, of.cluster
	if !slices.ContainsFunc(region.running(), func(n *simNode) bool { return n.cluster != cluster }) {
		return
	}
	intact := f.isIntact()
	f.reach(clusterLost)
	f.logf("fault: the cluster %s is lost", cluster.name)
	for _, n := range region.running() {
		if n.cluster == cluster {
			f.kill(n)
		}
	}
	for i := range len(cluster.listeners) - survivors {
		f.closeEndpoint(region, cluster, i)
	}
	if !intact {
		return
	}
	f.wait(5 * time.Second)
	for _, n := range f.running() {
		for _, b := range backendsOf(n, webService) {
			for i, e := range b.Set.Endpoints {
				if b.Set.Cluster == cluster.name && (!b.Stale || region.failed[e.Address] != (b.Health[i] == catalog.Unhealthy)) {
					f.t.Errorf("%s has the endpoint %s of the lost cluster as %s; stale: %t", n, e.Address, b.Health[i], b.Stale)
				}
			}
		}
	}
}

// isIntact reports whether all machines run, reach each other, and agree.
func (f *simFederation) isIntact() bool {
	for _, region := range f.regions {
		for _, n := range region.nodes {
			if n.Replica == nil || n.disk.hung.Load() != nil || n.disk.latency.Load() > 0 || n.clockError.Load() != 0 {
				return false
			}
		}
	}
	return len(f.filters) == 0 && !f.ledger.keysChanged && f.disagreement() == nil
}

// retireCluster removes a cluster with one replica as the runbook says, if the rest of its region is intact.
func (f *simFederation) retireCluster(last *simNode) {
	others := slices.DeleteFunc(slices.Clone(last.home.nodes), func(n *simNode) bool { return n.cluster == last.cluster })
	if len(others) != 2 || !f.othersAreIntact(last) {
		return
	}
	f.crash(last)
	f.wait(5 * time.Second)
	_, err := f.command(others[0], "leave "+last.place.Name, func(ctx context.Context, s *operator.Server) error {
		_, err := s.Leave(ctx, &pb.LeaveRequest{Name: last.place.Name})
		return err
	})
	if err != nil {
		f.t.Errorf("the last replica of %s cannot be removed: %v", last.cluster.name, err)
	}
	f.discard(last)
	f.deleteEmptyClusters()
}

// deleteEmptyClusters deletes the clusters without replicas. A restore, a recovery or a revocation can leave such clusters too.
func (f *simFederation) deleteEmptyClusters() {
	for _, region := range f.regions {
		n := region.leader()
		for _, cluster := range region.clusters {
			if n == nil || slices.ContainsFunc(region.nodes, func(n *simNode) bool { return n.cluster == cluster }) {
				continue
			}
			exists := false
			n.region.Read(func(s *state.State) { exists = s.Cluster(cluster.name) != nil })
			if !exists {
				continue
			}
			cluster.deletions++
			f.reach(clusterDeleted)
			meta := func(context.Context) state.Meta { return n.region.Meta() }
			service := &admin.Clusters{Self: n.info.Replica, Region: n.region, Catalog: n.catalog, Regions: n.members.Regions, Meta: meta}
			_, _ = f.command(n, "cluster delete "+cluster.name, func(ctx context.Context, _ *operator.Server) error {
				_, err := service.Delete(ctx, &regionpb.DeleteClusterRequest{Cluster: cluster.name})
				return err
			})
		}
	}
}
