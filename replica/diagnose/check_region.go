package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/federation/feature"
	regionquorum "github.com/federator/federator/federation/quorum"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/problem"
)

var (
	codeNotReady = problem.Replicas.Declare("not-ready", problem.Warning, "Replica is not ready",
		problem.Follows(problem.PausedReplica), problem.HiddenBy(problem.InPlace("disk-hung")))
	codeRaftHalted = problem.Replicas.Declare("raft-halted", problem.Error, "Replica has halted",
		problem.See("../operate/recover-replica.md#a-replica-halted"))
	codeRaft = problem.Replicas.Declare("raft", problem.Error, "Raft reports an error",
		problem.HiddenBy(problem.InPlace("raft-halted")))
	codeNoLeader = problem.Replicas.Declare("no-leader", problem.Error, "Region has no leader",
		problem.Follows(problem.PausedReplica, problem.PausedVoter), problem.HiddenBy(problem.InPlace("disk-hung", "raft-halted")))
	codeQuorumLost = problem.Replicas.Declare("quorum-lost", problem.Error, "Region has lost its quorum",
		problem.See("../operate/recover.md#the-region-has-lost-its-quorum"),
		problem.Follows(problem.PausedReplica, problem.PausedVoter), problem.HiddenBy(problem.InPlace("disk-hung", "raft-halted")))
	codeRaftLag = problem.Replicas.Declare("raft-lag", problem.Warning, "Replica is behind its leader",
		problem.Follows(problem.PausedReplica), problem.HiddenBy(problem.InPlace("disk-hung", "raft-halted")))
	codeFewReplicas = problem.Replicas.Declare("few-replicas", problem.Warning, "Region has too few replicas")
	codeFewVoters   = problem.Replicas.Declare("few-voters", problem.Warning|problem.Info, "Region has too few voters",
		problem.Follows(problem.PausedReplica, problem.PausedVoter))
	codeClusterHoldsQuorum = problem.Replicas.Declare("cluster-holds-quorum", problem.Warning, "Quorum depends on one cluster",
		problem.See("../operate/clusters.md#voters"))
	codeDisk = problem.Replicas.Declare("disk", problem.Error, "Disk cannot be written",
		problem.See("../operate/recover-replica.md#the-disk-is-full"))
	codeDiskLow = problem.Replicas.Declare("disk-low", problem.Warning, "Disk is nearly full",
		problem.See("../operate/recover-replica.md#the-disk-is-full"))
	codeImportCache = problem.Replicas.Declare("import-cache", problem.Warning, "Cache of other regions cannot be written",
		problem.See("../operate/recover-replica.md#the-disk-is-full"), problem.Follows(problem.OfSubject("disk")))
	codeDiskHung = problem.Replicas.Declare("disk-hung", problem.Error, "Disk hangs",
		problem.See("../operate/recover-replica.md#the-disk-hangs-or-is-slow"))
	codeDiskSlow = problem.Replicas.Declare("disk-slow", problem.Warning, "Disk is slow",
		problem.See("../operate/recover-replica.md#the-disk-hangs-or-is-slow"), problem.Follows(problem.PausedReplica))
	codeNeedsEpoch     = problem.Regions.Declare("needs-epoch", problem.Error, "Region is waiting for a new epoch")
	codeObjectsSuspect = problem.Regions.Declare("objects-suspect", problem.Warning, "Restored region is waiting for policies",
		problem.See("consistency.md#after-a-restore"))
)

func (v *View) checkReady() (out []feature.Problem) {
	for _, what := range v.WaitingFor {
		isHalt := func(err error) bool { return state.CodeOf(err) == state.ErrHalted.Code && err.Error() == what }
		if slices.ContainsFunc(v.RaftErrors, isHalt) { // checkRaft reports it, with the right advice
			continue
		}
		out = append(out, feature.Problem{Code: codeNotReady, Subject: v.replicaSubject(),
			Expected: "ready to serve", Found: "waiting for " + what,
			Action: "this is normal for a few seconds after a start; if it persists, read the other problems and the agent's log",
			Since:  v.Started})
	}
	return out
}

func (v *View) replicaSubject() string { return "replica " + v.Self.Name }

func (v *View) regionSubject() string { return "region " + v.Self.Region }

// checkRaft reports a halted replica, and a region without a leader.
func (v *View) checkRaft() (out []feature.Problem) {
	for _, err := range v.RaftErrors {
		switch state.CodeOf(err) {
		case state.ErrHalted.Code:
			out = append(out, feature.Problem{Code: codeRaftHalted, Subject: v.replicaSubject(),
				Expected: "the replica can apply every entry of the Raft log", Found: err.Error(),
				Action: "run a newer release on this replica; no data is lost", Since: v.Started})
		case "disk", "disk-low", "disk-hung", "disk-slow", "needs-epoch", state.ErrNotLeader.Code: // other checks report these
		default:
			out = append(out, feature.Problem{Code: codeRaft, Subject: v.replicaSubject(),
				Expected: "Raft reports no errors", Found: err.Error(), Action: "read the agent's log"})
		}
	}
	switch {
	case v.Stats.Leader != "":
		return append(out, v.checkLag()...)
	case len(v.Stats.Servers) == 0:
		return append(out, v.checkFirstContact()...)
	}
	return append(out, v.leaderless())
}

// firstContactWithin is how long a new replica may wait for the leader to add it to Raft. Meanwhile it is not ready.
const firstContactWithin = 30 * time.Second

// checkFirstContact examines a replica that does not know the voters yet, and so cannot tell whether they have a quorum.
func (v *View) checkFirstContact() []feature.Problem {
	if v.Now.Sub(v.Started) < firstContactWithin {
		return nil
	}
	return []feature.Problem{{Code: codeNoLeader, Subject: v.regionSubject(), Expected: "a leader",
		Found:  "no leader has contacted " + v.replicaSubject() + " since it joined",
		Action: "check whether the region's other replicas are running and can reach it (" + unreachableCauses + ")", Since: v.Started}}
}

func (v *View) leaderless() feature.Problem {
	voters, alive := v.countVoters()
	p := feature.Problem{Code: codeNoLeader, Subject: v.regionSubject(), Expected: "a leader",
		Found:  fmt.Sprintf("no leader; %d of %d voters answer", alive, voters),
		Action: "an election normally takes less than a second; if this persists, read the logs of the voters", Since: v.Stats.LastContact}
	if alive < quorum(voters) {
		p.Code, p.Expected = codeQuorumLost, fmt.Sprintf("%d of %d voters", quorum(voters), voters)
		recovery := "stop the remaining replicas and run federator region recover on the one with the newest state"
		if v.Pods != (Pods{}) {
			recovery = "run federator region recover --context CLUSTER, for a cluster that has survived"
		}
		p.Action = "check whether the missing voters are running but unreachable (" + unreachableCauses + "), and start the stopped ones; " +
			"see which answer: federator members. Only if their disks are permanently lost, " + recovery +
			". Meanwhile DNS and xDS keep working, but changes fail"
	}
	return p
}

// unreachableCauses lists the harmless reasons why a running replica may be unreachable.
const unreachableCauses = "possible causes: blocked UDP to the gossip port or TCP to the peer port in either direction, a changed address, a wrong clock, a full disk"

// maxRaftLag is the largest number of unapplied Raft entries that check does not report.
const maxRaftLag = 1000

func (v *View) checkLag() []feature.Problem {
	if behind := int64(v.Stats.CommitIndex) - int64(v.Stats.Applied); behind > maxRaftLag {
		return []feature.Problem{{Code: codeRaftLag, Subject: v.replicaSubject(), Expected: "all committed changes are applied",
			Found: fmt.Sprintf("%d changes behind", behind), Action: "this is normal after a start; if the lag grows, check the replica's disk and CPU"}}
	}
	return nil
}

func quorum(voters int) int { return voters/2 + 1 }

// countVoters counts the voters, and those of them that answer.
func (v *View) countVoters() (voters, alive int) {
	for _, server := range v.Stats.Servers {
		if !server.Voter {
			continue
		}
		voters++
		// A replica that founds its region is not among the members before its first election.
		name := catalog.ReplicaName(server.ID)
		if m := v.regionReplica(name); name == v.Self.Name || m != nil && m.Liveness == "alive" {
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
func (v *View) checkVoters() (out []feature.Problem) {
	for _, m := range v.Members {
		if m.Replica.Region == v.Self.Region && (m.Liveness == "dead" || m.Liveness == "suspect" || m.Liveness == "unknown") {
			out = append(out, v.deadReplica(&m))
		}
	}
	return slices.Concat(out, v.checkReplicaCount(), v.checkPromotions(), v.checkVoterSpread())
}

// promotionTime is how long it may take for a new replica to become a voter.
const promotionTime = time.Minute

// checkPromotions reports a region that has enough replicas to survive the loss of one, but not enough voters.
func (v *View) checkPromotions() []feature.Problem {
	alive := 0
	var lastJoined time.Time
	for i := range v.Members {
		if m := &v.Members[i]; m.Replica.Region == v.Self.Region && m.Liveness == "alive" {
			alive++
			if m.JoinedAt.After(lastJoined) {
				lastJoined = m.JoinedAt
			}
		}
	}
	voters, _ := v.countVoters()
	if alive < 3 || voters >= 3 || v.Stats.Leader == "" {
		return nil
	}
	p := feature.Problem{Code: codeFewVoters, Subject: v.regionSubject(), Expected: "at least three voters",
		Found:  fmt.Sprintf("only %d of %d replicas vote, so the region cannot tolerate the loss of a voter", voters, alive),
		Action: "a new replica becomes a voter once it has caught up; if this persists, read the log of the leader"}
	if v.Now.Sub(lastJoined) < promotionTime {
		p.Severity = info
	}
	return []feature.Problem{p}
}

func (v *View) deadReplica(m *MemberView) feature.Problem {
	p := feature.Problem{Code: codeReplicaDead, Subject: "replica " + m.Replica.Name,
		Expected: "the replica answers heartbeats every 200 ms", Found: "it is " + m.Liveness,
		Action: "check whether it is running but unreachable (" + unreachableCauses + "), and start it if it has stopped; " +
			"see when it last answered: federator members. Only if it is permanently lost, run federator leave " + m.Replica.Name,
		Since: m.LastEvidence}
	if m.Role == "voter" || m.Role == "leader" {
		p.Found += ", and it is a voter"
	}
	if voters, alive := v.countVoters(); alive < quorum(voters) {
		p.Action += "; that requires the quorum, so restore it first"
	}
	if v.Pods != (Pods{}) && m.Cluster == v.Self.Cluster { // both replicas run in one Kubernetes cluster
		p.Action = "find out why its pod is not running: " + v.Pods.kubectl("describe pod "+kubenames.PodOf(m.Cluster, m.Replica.Name)) +
			"; a pod that was scaled down or lost its disk is removed from the region automatically"
	}
	return p
}

func (v *View) checkReplicaCount() []feature.Problem {
	p := feature.Problem{Code: codeFewReplicas, Subject: v.regionSubject(), Expected: "at least three replicas"}
	switch own := v.region(v.Self.Region); {
	case own == nil || own.replicas > 2:
		return nil
	case own.replicas == 2:
		p.Found = "two replicas (one voter and a standby); if the voter is lost, you must run federator region recover"
		p.Action = "add a third replica: run federator token create, and then on the new machine federator join TOKEN --region " + v.Self.Region + " --cluster CLUSTER"
	default:
		p.Found = "one replica; if its disk is lost, the region's own data is lost"
		p.Action = "add two more replicas: for each, run federator token create, and then on the new machine federator join TOKEN --region " + v.Self.Region + " --cluster CLUSTER"
	}
	if v.Pods != (Pods{}) { // this replica runs on Kubernetes
		p.Action = v.Pods.kubectl("scale statefulset "+v.Pods.StatefulSet+" --replicas=3") + "; if the replicas are behind load balancers, run federator install --context CLUSTER --replicas 3 instead, which also creates their Services"
	}
	return []feature.Problem{p}
}

// checkVoterSpread reports each cluster whose loss would cost the region its quorum, unless it is the region's only cluster.
func (v *View) checkVoterSpread() []feature.Problem {
	var replicas []regionquorum.Replica
	for _, m := range v.Members {
		if m.Replica.Region == v.Self.Region {
			replicas = append(replicas, regionquorum.Replica{Cluster: m.Cluster, Voter: m.Role == "voter" || m.Role == "leader"})
		}
	}
	var out []feature.Problem
	for _, loss := range regionquorum.Critical(replicas) {
		if loss.Voters < 3 { // few-replicas or few-voters reports that
			continue
		}
		out = append(out, feature.Problem{Code: codeClusterHoldsQuorum, Subject: "cluster " + loss.Clusters[0],
			Affects:  feature.OfCluster(loss.Clusters[0]),
			Expected: fmt.Sprintf("at most %d of %d voters in one cluster", loss.Voters-quorum(loss.Voters), loss.Voters),
			Found:    loss.Cause() + "; if it failed, " + loss.Stops() + "; " + regionquorum.Continues,
			Action:   regionquorum.Cures})
	}
	return out
}

func (v *View) checkDisks() (out []feature.Problem) {
	for _, err := range v.RaftErrors {
		switch state.CodeOf(err) {
		case "disk":
			out = append(out, feature.Problem{Code: codeDisk, Subject: v.replicaSubject(),
				Expected: "writes to the data directory succeed", Found: err.Error(),
				Action: "free space on the disk, or replace it; no acknowledged write is lost"})
		case "disk-hung":
			out = append(out, feature.Problem{Code: codeDiskHung, Subject: v.replicaSubject(),
				Expected: "writes to the data directory complete",
				Found:    err.Error() + "; the replica receives no changes, and neither votes nor leads",
				Action: "check the volume and the kernel log (dmesg) on its machine, and whether a snapshot has frozen the file system; " +
					"the replica recovers without a restart, and no acknowledged write is lost"})
		case "disk-slow":
			out = append(out, feature.Problem{Code: codeDiskSlow, Subject: v.replicaSubject(),
				Expected: "a write to the data directory takes less than 1s", Found: err.Error(),
				Action: "check the load and the I/O limits of the volume, or move the data directory to a faster disk; " +
					"meanwhile, if the replica is the leader: federator region transfer-leadership"})
		case "disk-low":
			out = append(out, feature.Problem{Code: codeDiskLow, Subject: v.replicaSubject(),
				Expected: "at least 10% of the disk or 1 GiB is free", Found: err.Error(),
				Action: "free space on the disk, or enlarge it, before writes fail"})
		}
	}
	if v.CacheError != nil {
		out = append(out, feature.Problem{Code: codeImportCache, Subject: v.replicaSubject(),
			Expected: "the catalogs of the other regions are cached on disk", Found: v.CacheError.Error(),
			Action: "free space on the disk; until then, this replica has outdated data of the other regions if it restarts while they are unreachable"})
	}
	return out
}

// rejoinRemedy is the remedy for a region that was removed: it joins again with empty disks.
func (v *View) rejoinRemedy() string {
	const confirm = "confirm the removal in another region: federator status; "
	if v.Pods != (Pods{}) { // this replica runs on Kubernetes
		return confirm + "to rejoin with new disks, where OTHER is a cluster that is still a member, run federator unlink --context CLUSTER --from OTHER --uninstall, then federator join --context CLUSTER --to OTHER --install"
	}
	return confirm + "to rejoin, run in another region: federator token create; then empty the data directories and run federator join TOKEN --region " + v.Self.Region + " --cluster " + v.Self.Cluster
}

// checkEpoch reports that this region was removed from the federation, or has not fully rejoined after a recovery or restore.
func (v *View) checkEpoch() (out []feature.Problem) {
	if by, epoch := v.removedBy(); by != "" {
		out = append(out, feature.Problem{Code: feature.CodeRegionRemoved, Subject: v.regionSubject(), Expected: "a member of the federation",
			Found:  fmt.Sprintf("region %s reports that this region (epoch %d) was permanently removed; it serves only its own clients", by, epoch),
			Action: v.rejoinRemedy()})
	} else if own := v.region(v.Self.Region); own != nil && own.removed() {
		out = append(out, feature.Problem{Code: feature.CodeRegionRemoved, Subject: v.regionSubject(), Expected: "a member of the federation",
			Found:  fmt.Sprintf("the region registry shows that this region (epoch %d) was permanently removed", own.Record.Epoch),
			Action: v.rejoinRemedy(), Since: own.Record.Since})
	}
	if v.About.NeedsEpoch {
		out = append(out, feature.Problem{Code: codeNeedsEpoch, Subject: v.regionSubject(), Expected: "an epoch issued by the authority region",
			Found: "the region was recovered or restored, and publishes nothing until it has a new epoch",
			Action: "wait, because the region requests an epoch every second; if this persists, check whether the authority region is running and reachable: " +
				"federator status. If regions have joined or moved since the backup, pass the peer address of one: federator region locate HOST:PORT. " +
				"Only if it is permanently lost, run federator ca takeover --key-file RECOVERY-KEY"})
	}
	if v.About.ObjectsSuspect {
		others := v.otherRegions()
		found := "it is merging the objects of the other regions"
		if awaited := slices.DeleteFunc(slices.Clone(others), func(r *RegionView) bool { return r.Link != nil && r.Link.Synced }); len(awaited) > 0 {
			found = "it is waiting for an answer from " + strings.Join(namesOf(awaited), ", ")
			if !slices.ContainsFunc(others, func(r *RegionView) bool { return r.Link != nil && !r.Link.LastEvent.IsZero() }) {
				found += "; no region has answered yet, so the objects of the backup are in effect, and may be outdated"
			}
		}
		out = append(out, feature.Problem{Code: codeObjectsSuspect, Subject: v.regionSubject(),
			Expected: "the same policies, evacuations and operators as in the other regions",
			Found:    found + "; until it has merged the objects of all regions, it votes on no drill or rollout",
			Action:   "check whether all regions are running and reachable: federator status. Remove a region only if it is permanently lost"})
	}
	return out
}
