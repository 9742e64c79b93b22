package leases

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/peering/token"
)

// replicas returns the replicas of the region, those of one cluster first.
func (k *Keeper) replicas(cluster string) []*catalog.Replica {
	var own, others []*catalog.Replica
	k.Catalog.Records(k.Self.Region, catalog.RecordReplica, func(r *catalog.Record) bool {
		if r.Replica.Cluster == cluster {
			own = append(own, r.Replica)
		} else {
			others = append(others, r.Replica)
		}
		return true
	})
	byName := func(a, b *catalog.Replica) int { return strings.Compare(a.Name, b.Name) }
	slices.SortFunc(own, byName)
	slices.SortFunc(others, byName)
	return append(own, others...)
}

// addresses returns the peer addresses that a machine of a cluster should remember.
func (k *Keeper) addresses(cluster string) (addresses []string) {
	replicas := k.replicas(cluster)
	for _, r := range replicas[:min(len(replicas), token.MaxAddresses)] {
		addresses = append(addresses, r.PeerAddress)
	}
	return addresses
}

// ownerOf returns the name of the health owner of one of the region's clusters, or "".
func (k *Keeper) ownerOf(cluster string) (name string) {
	if cluster == k.Self.Cluster {
		return k.Owner()
	}
	k.Catalog.Records(k.Self.Region, catalog.RecordCluster, func(r *catalog.Record) bool {
		if r.Cluster.Name == cluster {
			name = r.Cluster.HealthOwner
		}
		return true
	})
	return name
}

// redirect returns the answer to a machine whose leases this replica does not keep.
func (k *Keeper) redirect(cluster string) lease.Report {
	report := goodbye(fmt.Sprintf("cluster %s has no health owner now; run federator check on one of its replicas", cluster))
	report.Replicas = k.addresses(cluster)
	owner := k.ownerOf(cluster)
	for _, r := range k.replicas(cluster) {
		if r.Name == owner && owner != k.Self.Name {
			report.Owner = r.PeerAddress
			report.Refusal.Reason = fmt.Sprintf("replica %s keeps the leases of cluster %s", owner, cluster)
		}
	}
	return report
}
