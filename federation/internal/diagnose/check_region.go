package diagnose

import (
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/feature"
)

// Problem not-ready (warning): The replica is still starting, or another server is using its DNS or HTTP port.
//
// Problem raft-halted (error): [A replica halted](operations.md#a-replica-halted).
//
// Problem raft (error): A replica's Raft reports another error.
//
// Problem no-leader (error): A leader election is in progress, or keeps failing.
//
// Problem quorum-lost (error): [No majority of the voters answers](operations.md#the-region-has-lost-its-quorum).
//
// Problem raft-lag (warning): A replica is more than 1,000 committed changes behind.
//
// Problem few-replicas (warning): The region has fewer than three replicas, and cannot tolerate the loss of a voter.
//
// Problem cluster-holds-quorum (warning): The region would lose its quorum if one cluster failed.
//
// Problems disk, disk-low, import-cache (error, warning, warning): [The disk is full](operations.md#the-disk-is-full), or nearly full.
//
// Problem region-removed (error): [This region was removed](operations.md#a-removed-region-comes-back).
//
// Problem needs-epoch (error): The region was recovered or restored, and is waiting for a new epoch from the authority region.
//
// Problem objects-suspect (warning): The region was restored, and is waiting for the policies of the other regions.

func (v *View) checkReady() []problem {
	var out []problem
	for _, what := range v.WaitingFor {
		out = append(out, problem{warning, "not-ready", v.replicaSubject(), "ready to serve", "waiting for " + what,
			"this is normal for a few seconds after a start; if it persists, read the other problems and the agent's log", v.Started, feature.Scope{}})
	}
	return out
}

// replicaSubject and regionSubject name this replica and its region in a problem.
func (v *View) replicaSubject() string { return "replica " + v.Self.Name }

func (v *View) regionSubject() string { return "region " + v.Self.Region }

// checkRaft reports a halted replica, and a region without a leader.
func (v *View) checkRaft() []problem {
	var out []problem
	for _, err := range v.RaftErrors {
		switch state.CodeOf(err) {
		case state.ErrHalted.Code:
			return []problem{{severe, "raft-halted", v.replicaSubject(), "the replica can apply every entry of the Raft log", err.Error(),
				"run a newer release on this replica; no data is lost, and the other replicas keep working", v.Started, feature.Scope{}}}
		case "disk", "disk-low", "needs-epoch", state.ErrNotLeader.Code: // looked at elsewhere
		default:
			out = append(out, problem{severity: severe, code: "raft", subject: v.replicaSubject(), expected: "Raft reports no errors", found: err.Error(), action: "read the agent's log"})
		}
	}
	if v.Stats.Leader == "" {
		return append(out, v.leaderless())
	}
	return append(out, v.checkLag()...)
}

func (v *View) leaderless() problem {
	voters, alive := v.votes()
	p := problem{severity: severe, code: "no-leader", subject: v.regionSubject(), expected: "a leader",
		found:  fmt.Sprintf("no leader; %d of %d voters answer", alive, voters),
		action: "an election normally takes less than a second; if this persists, read the logs of the voters", since: v.Stats.LastContact}
	if alive < quorum(voters) {
		p.code, p.expected = "quorum-lost", fmt.Sprintf("%d of %d voters", quorum(voters), voters)
		p.action = "check whether the missing voters are running but unreachable (" + unreachableCauses + "), and start the stopped ones; see which answer: federator members. Only if their disks are permanently lost, stop the remaining replicas and run federator region recover on the one with the newest state. Meanwhile DNS and xDS keep working, but changes fail"
	}
	return p
}

// unreachableCauses lists the harmless reasons why a running replica may be unreachable.
const unreachableCauses = "possible causes: blocked UDP to the gossip port or TCP to the peer port in either direction, a changed address, a wrong clock, a full disk"

// maxRaftLag is the largest number of unapplied Raft entries that check does not report.
const maxRaftLag = 1000

func (v *View) checkLag() []problem {
	if behind := int64(v.Stats.CommitIndex) - int64(v.Stats.Applied); behind > maxRaftLag {
		return []problem{{severity: warning, code: "raft-lag", subject: v.replicaSubject(), expected: "all committed changes are applied",
			found: fmt.Sprintf("%d changes behind", behind), action: "this is normal after a start; if the lag grows, check the replica's disk and CPU"}}
	}
	return nil
}

func quorum(voters int) int { return voters/2 + 1 }

// votes counts the voters, and those of them that answer.
func (v *View) votes() (voters, alive int) {
	for _, server := range v.Stats.Servers {
		if !server.Voter {
			continue
		}
		voters++
		if m := v.regionReplica(catalog.ReplicaName(server.ID)); m != nil && m.Liveness == "alive" {
			alive++
		}
	}
	return voters, alive
}

// regionReplica returns the named replica of this region, or nil.
func (v *View) regionReplica(name string) *MemberView {
	for i := range v.Members {
		if m := &v.Members[i]; m.Replica.Region == v.Self.Region && m.Replica.Name == name {
			return m
		}
	}
	return nil
}

// checkVoters reports dead replicas of this region, and too few or badly spread voters.
func (v *View) checkVoters() []problem {
	var out []problem
	for i := range v.Members {
		m := &v.Members[i]
		if m.Replica.Region == v.Self.Region && (m.Liveness == "dead" || m.Liveness == "suspect" || m.Liveness == "unknown") {
			out = append(out, v.deadReplica(m))
		}
	}
	if p := v.fewReplicas(); p != nil {
		out = append(out, *p)
	}
	return append(out, v.checkVoterSpread()...)
}

func (v *View) deadReplica(m *MemberView) problem {
	p := problem{warning, "replica-dead", "replica " + m.Replica.Name, "the replica answers heartbeats every 200 ms", "it is " + m.Liveness,
		"check whether it is running but unreachable (" + unreachableCauses + "), and start it if it has stopped; see when it last answered: federator members. Only if it is permanently lost, run federator leave " + m.Replica.Name, m.LastEvidence, feature.Scope{}}
	if m.Role == "voter" || m.Role == "leader" {
		p.found += ", and it is a voter"
	}
	if v.Pods != (Pods{}) && m.Cluster == v.Self.Cluster {
		p.action = "find out why its pod is not running: " + v.Pods.kubectl("describe pod "+m.Replica.Name) + "; a pod that was scaled down or lost its disk is removed from the region automatically"
	}
	return p
}

func (v *View) fewReplicas() *problem {
	p := problem{severity: warning, code: "few-replicas", subject: v.regionSubject(), expected: "at least three replicas"}
	switch own := v.region(v.Self.Region); {
	case own == nil || own.replicas > 2:
		return nil
	case own.replicas == 2:
		p.found = "two replicas (one voter and a standby); if the voter is lost, you must run federator region recover"
		p.action = "add a third replica: run federator token create, and then on the new machine federator join TOKEN --region " + v.Self.Region + " --cluster CLUSTER"
	default:
		p.found = "one replica; if its disk is lost, the region's own data is lost"
		p.action = "add two more replicas: for each, run federator token create, and then on the new machine federator join TOKEN --region " + v.Self.Region + " --cluster CLUSTER"
	}
	if v.Pods != (Pods{}) {
		p.action = v.Pods.kubectl("scale statefulset "+v.Pods.StatefulSet+" --replicas=3") + "; if the replicas are behind load balancers, run federator install --context CLUSTER --replicas 3 instead, which also creates their Services"
	}
	return &p
}

// checkVoterSpread reports each cluster whose loss would cost the region its quorum, if the region has
// other clusters.
func (v *View) checkVoterSpread() []problem {
	voters, _ := v.votes()
	votes, clusters := map[string]int{}, map[string]bool{}
	for i := range v.Members {
		m := &v.Members[i]
		if m.Replica.Region != v.Self.Region {
			continue
		}
		clusters[m.Cluster] = true
		if m.Role == "voter" || m.Role == "leader" {
			votes[m.Cluster]++
		}
	}
	var out []problem
	for _, cluster := range slices.Sorted(maps.Keys(votes)) {
		if n := votes[cluster]; voters >= 3 && len(clusters) > 1 && voters-n < quorum(voters) {
			out = append(out, problem{severity: warning, code: "cluster-holds-quorum", subject: "cluster " + cluster,
				affects:  feature.OfCluster(cluster),
				expected: fmt.Sprintf("at most %d of %d voters in one cluster", voters-quorum(voters), voters),
				found:    fmt.Sprintf("%d voters; if this cluster fails, the region cannot accept changes", n),
				action:   "spread the region's replicas over three clusters"})
		}
	}
	return out
}

func (v *View) checkDisks() []problem {
	var out []problem
	for _, err := range v.RaftErrors {
		switch state.CodeOf(err) {
		case "disk":
			out = append(out, problem{severity: severe, code: "disk", subject: v.replicaSubject(), expected: "writes to the data directory succeed", found: err.Error(),
				action: "free space on the disk, or replace it; no acknowledged write is lost"})
		case "disk-low":
			out = append(out, problem{severity: warning, code: "disk-low", subject: v.replicaSubject(), expected: "at least 10% of the disk or 1 GiB is free", found: err.Error(),
				action: "free space on the disk, or enlarge it, before writes fail"})
		}
	}
	if v.CacheError != nil {
		out = append(out, problem{severity: warning, code: "import-cache", subject: v.replicaSubject(), expected: "the catalogs of the other regions are cached on disk", found: v.CacheError.Error(),
			action: "free space on the disk; until then, this replica has outdated data of the other regions if it restarts while they are unreachable"})
	}
	return out
}

// rejoinRemedy is the remedy for a region that was removed: it joins again with empty disks.
func (v *View) rejoinRemedy() string {
	const confirm = "confirm the removal in another region: federator status; "
	if v.Pods != (Pods{}) {
		return confirm + "to rejoin with new disks, where OTHER is a cluster that is still a member, run federator unlink --context CLUSTER --from OTHER --uninstall, then federator join --context CLUSTER --to OTHER --install"
	}
	return confirm + "to rejoin, run in another region: federator token create; then empty the data directories and run federator join TOKEN --region " + v.Self.Region + " --cluster " + v.Self.Cluster
}

// checkEpoch reports why this region is not a full member of the federation.
func (v *View) checkEpoch() []problem {
	var out []problem
	if by, epoch := v.removedBy(); by != "" {
		out = append(out, problem{severity: severe, code: "region-removed", subject: v.regionSubject(), expected: "a member of the federation",
			found:  fmt.Sprintf("region %s reports that this region (epoch %d) was permanently removed; it serves only its own clients", by, epoch),
			action: v.rejoinRemedy()})
	} else if own := v.region(v.Self.Region); own != nil && own.removed() {
		out = append(out, problem{severity: severe, code: "region-removed", subject: v.regionSubject(), expected: "a member of the federation",
			found:  fmt.Sprintf("the region registry shows that this region (epoch %d) was permanently removed", own.Record.Epoch),
			action: v.rejoinRemedy(), since: own.Record.Since})
	}
	if v.About.NeedsEpoch {
		out = append(out, problem{severity: severe, code: "needs-epoch", subject: v.regionSubject(), expected: "an epoch issued by the authority region",
			found:  "the region was recovered or restored, and publishes nothing until it has a new epoch",
			action: "wait, because the region requests an epoch every second; if this persists, make sure that the authority region is running and reachable"})
	}
	if v.About.ObjectsSuspect {
		out = append(out, problem{severity: warning, code: "objects-suspect", subject: v.regionSubject(), expected: "the same policies, evacuations and operators as in the other regions",
			found:  "they date from before a recovery or restore, and may be outdated",
			action: "wait, because they are synchronized once all other regions have answered; if this persists, make sure that all regions are running and reachable. Remove a region only if it is permanently lost"})
	}
	return out
}
