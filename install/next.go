package install

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/peering/enroll"
)

// step is what [Join.Run] does next to link two clusters.
type step int

const (
	// stepDone means that both regions have each other's data.
	stepDone step = iota
	// stepWait waits for a change that needs no action.
	stepWait
	stepInstall
	// stepInvite creates a token in one cluster and stores it in the other.
	stepInvite
	// stepDeleteToken deletes a token that is no longer valid. stepInvite follows.
	stepDeleteToken
	// stepRestart deletes the pods that were started for another network, before they get a token.
	stepRestart
)

// minTokenLife is the remaining lifetime below which an existing token is replaced.
const minTokenLife = time.Minute

// next returns the next step to join a cluster to the federation of the cluster "to", and its reason or what it waits for.
// Facts.Agent is the status of a cluster's replica, or nil if none responds, as before the join. Facts.Secret describes the
// stored join token, and Facts.Waits is true while the first pod asks for one.
func next(joining, to *Facts, w Wanted, now time.Time) (step, string) {
	switch {
	case joining.Unreachable != "":
		return stepWait, joining.Context + ": the API server: " + joining.Unreachable
	case to.Unreachable != "":
		return stepWait, to.Context + ": the API server: " + to.Unreachable
	case !joining.Installed && w.Install:
		return stepInstall, "federator is not installed in " + joining.Context
	case w.changesNetwork(joining):
		return stepInstall, joining.Context + " is not installed in the network " + w.Network
	case joining.Agent == nil && !joining.networkApplied():
		return stepWait, joining.Context + ": the StatefulSet to use the network " + joining.Network + "; " + joining.at().Reinstall()
	case slices.ContainsFunc(joining.stalePods(), joining.staleNetwork): // a rolling update would never replace these pods
		return stepRestart, "the pods of " + joining.Context + " were started for another network"
	case slices.ContainsFunc(joining.Pods, joining.staleNetwork): // such pods cannot be deleted yet, or are terminating
		return stepWait, joining.Context + ": the pods to restart in the network " + joining.networkName()
	case joining.Agent != nil && joining.trustDomain() == to.trustDomain():
		if waiting := cmp.Or(linkProgress(joining, to), voterProgress(joining, to), pathProgress(joining, to)); waiting != "" {
			return stepWait, waiting
		}
		return stepDone, ""
	case joining.Agent != nil && to.Agent != nil:
		return stepWait, "two federations: " + joining.trustDomain() + " and " + to.trustDomain()
	}
	return nextForToken(joining, to, now)
}

// nextForToken returns the next step for a cluster that is not known to have joined: it needs a valid join token.
func nextForToken(joining, to *Facts, now time.Time) (step, string) {
	if s := joining.Secret; s != nil {
		createdByJoin := s.TrustDomain != "" // a Secret that the user has created is never replaced
		// A token has the addresses of the member's replicas, which change with its --expose mode.
		outdated := to.Agent != nil && (s.TrustDomain != to.trustDomain() || s.Expose != to.Expose)
		expiresUnused := s.Expires.Sub(now) < minTokenLife && joining.Waits
		if createdByJoin && (outdated || expiresUnused) {
			return stepDeleteToken, "the token in " + joining.Context + " is no longer valid"
		}
		message := podList(joining.Pods).firstPodStatus()
		if message == "" || strings.Contains(message, joinSecretName()) { // the pod has not noticed the Secret yet
			message = "it has a token"
		}
		if strings.Contains(message, enroll.ErrUnreachable.Error()) {
			message += fmt.Sprintf("; the replicas of %s use --expose %s; if %s cannot reach those addresses, %s (or loadbalancer), and use the same mode in both clusters",
				to.Context, cmp.Or(to.Expose, string(pod.ByPod)), joining.Context,
				to.at().ViaChart("expose=hostport", "run "+to.at().Federator("install", "--expose hostport")))
			if joining.networkName() == to.networkName() {
				message += "; if the pods of the clusters cannot reach each other at all, join with --network"
			}
		}
		return stepWait, fmt.Sprintf("%s: pod %s to join: %s", joining.Context, firstPod, message)
	}
	switch first := podList(joining.Pods).first(); {
	// The pod can ask for a token before its status has an address. Wait until it runs, because testPodTraffic needs that
	// address.
	case joining.Waits && to.Agent != nil && (first == nil || first.Running):
		return stepInvite, "pod " + firstPod + " of " + joining.Context + " waits for a token"
	case to.Agent == nil:
		return stepWait, to.Context + ": a replica that answers: " + to.NoAnswer // NoAnswer says why no replica responds
	}
	return stepWait, fmt.Sprintf("%s: pod %s to start: %s", joining.Context, firstPod, cmp.Or(podList(joining.Pods).firstPodStatus(), "it has not reported a status yet"))
}

// linkProgress returns what two members of a federation are still waiting for, or "" if each has the other's data.
func linkProgress(joining, to *Facts) string {
	for _, side := range [][2]*Facts{{joining, to}, {to, joining}} {
		here, there := side[0], side[1]
		if !here.Agent.GetReady() {
			return fmt.Sprintf("%s: the replica to be ready: it waits for %s", here.Context, strings.Join(here.Agent.GetWaitingFor(), "; "))
		}
		name := there.Agent.GetSelf().GetRegion()
		r := here.region(name)
		if r == nil {
			return here.Context + ": the record of region " + name
		}
		if why := replicationProgress(r); why != "" {
			return fmt.Sprintf("%s: region %s: %s", here.Context, name, why)
		}
	}
	if joining.Ready < joining.Replicas {
		return fmt.Sprintf("%s: all replicas to be ready: %d of %d are", joining.Context, joining.Ready, joining.Replicas)
	}
	return ""
}

// replicationProgress returns what is missing from a region's replication, or "".
func replicationProgress(r *pb.RegionStatus) string {
	switch {
	case r.GetFreshness() != "fresh" && r.GetFreshness() != "own": // "own" is the replica's own region
		return cmp.Or(r.GetStreamError(), "its data to arrive ("+r.GetFreshness()+")")
	case r.GetReach() != "reachable":
		return "to be reachable (" + r.GetReach() + ")"
	}
	return ""
}

func joinSecretName() string { return pod.JoinSecret(firstPod) }
