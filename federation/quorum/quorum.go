// Package quorum says whether the loss of clusters would cost a region its Raft quorum, what would stop, and how to prevent it.
// "federator check" and "federator what-if" share its decision and its wording. It does no I/O.
package quorum

import (
	"fmt"
	"slices"

	"github.com/federator/federator/internal/brief"
)

// What a region without a quorum can and cannot do, as in docs/reference/consistency.md. Each text is a clause for a longer message.
const (
	// Stops lists what waits until the quorum is back.
	Stops = "the region could not publish new or removed services and endpoints, register machines, add or remove replicas, " +
		"or accept writes such as policies, evacuations and drills"
	// Continues lists what needs no quorum.
	Continues = "lookups, health checks and failover would go on, with answers marked stale"
	// Cures lists the layouts that survive the loss of any one cluster.
	Cures = "run a voter in a third cluster, which can be one machine or a small cluster; " +
		"or make the clusters separate regions, and list them in one of a ResolutionPolicy's regionGroups"

	// stopsWithoutVoters is added if no voter remains, because only voters hold the region's CA.
	stopsWithoutVoters = "no voter would remain to issue or renew certificates"
)

// Replica is a member of one region.
type Replica struct {
	Cluster string
	Voter   bool
}

// Loss is a loss of replicas after which the remaining ones have no quorum.
type Loss struct {
	// Clusters are those of the lost voters, in order.
	Clusters []string
	// Lost counts the lost voters, and Voters all of the region's.
	Lost, Voters int
}

// Without reports whether a region would lose its quorum together with the replicas for whose index isLost is true.
// It is false if no replica remains, because that is the loss of the whole region.
func Without(replicas []Replica, isLost func(i int) bool) (loss Loss, losesQuorum bool) {
	remaining := 0
	for i, r := range replicas {
		lost := isLost(i)
		if !lost {
			remaining++
		}
		if r.Voter {
			loss.Voters++
		}
		if r.Voter && lost {
			loss.Lost++
			loss.Clusters = append(loss.Clusters, r.Cluster)
		}
	}
	if remaining == 0 || loss.Lost == 0 || loss.Voters-loss.Lost > loss.Voters/2 {
		return Loss{}, false
	}
	slices.Sort(loss.Clusters)
	loss.Clusters = slices.Compact(loss.Clusters)
	return loss, true
}

// Critical returns a loss for each cluster that the region's quorum depends on, ordered by cluster. A region of one cluster has none.
func Critical(replicas []Replica) (losses []Loss) {
	var clusters []string
	for _, r := range replicas {
		clusters = append(clusters, r.Cluster)
	}
	slices.Sort(clusters)
	for _, cluster := range slices.Compact(clusters) {
		if loss, critical := Without(replicas, func(i int) bool { return replicas[i].Cluster == cluster }); critical {
			losses = append(losses, loss)
		}
	}
	return losses
}

// Cause says where the voters are, as in "cluster west-1 holds 2 of the region's 3 voters".
func (l Loss) Cause() string {
	subject := "cluster " + brief.List(l.Clusters, 5) + " holds"
	if len(l.Clusters) > 1 {
		subject = "clusters " + brief.List(l.Clusters, 5) + " hold"
	}
	if l.Voters == 1 {
		return subject + " the region's only voter"
	}
	return fmt.Sprintf("%s %d of the region's %d voters", subject, l.Lost, l.Voters)
}

// Stops returns the constant [Stops], and adds what stops if no voter remains.
func (l Loss) Stops() string {
	if l.Lost == l.Voters {
		return Stops + "; " + stopsWithoutVoters
	}
	return Stops
}
