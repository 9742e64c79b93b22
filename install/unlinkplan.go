package install

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
)

var (
	codeAuthority = problem.Installation.Declare("authority", problem.Error, "Authority region cannot be removed")
	codeOwnRegion = problem.Installation.Declare("own-region", problem.Error, "Region cannot remove itself")
	codeOthers    = problem.Installation.Declare("others", problem.Error, "Region has replicas elsewhere")
	codeOnlyThere = problem.Installation.Declare("only-there", problem.Warning, "Services run only in this region")
)

// unlinkStep is what [Unlink.Run] does next to remove a region from the federation.
type unlinkStep int

const (
	unlinkDone unlinkStep = iota
	// unlinkWait waits for a change that needs no action.
	unlinkWait
	// unlinkDrain evacuates the region.
	unlinkDrain
	// unlinkStop scales the StatefulSet to zero, and keeps the disks.
	unlinkStop
	unlinkRemove
	unlinkEndEvacuation
	// unlinkGiveBack returns the kept names that the replicas have left behind.
	unlinkGiveBack
	unlinkUninstall
	// The following steps remove a cluster from a region that stays.
	unlinkDrainCluster
	// unlinkPrepare stops the gateways and the webhook, which need the replicas.
	unlinkPrepare
	unlinkLeave
	unlinkDeleteCluster
	unlinkEndClusterEvacuation
)

// unlinkReason marks the evacuations that [Unlink] has started.
const unlinkReason = "federator unlink"

// unlinkState is what [Unlink] knows about both clusters. Its methods derive the plan and the next step, without I/O.
type unlinkState struct {
	region string
	// clusterName is the cluster that leaves. It is empty if only the region is known.
	clusterName string
	// from is a remaining cluster. cluster is the one that leaves, or nil if it is unreachable or gone.
	// Their field Agent is a replica's status, or nil if no replica responds. Waits is true if the first pod waits for a join token.
	from, cluster *Facts
	drain         time.Duration
	uninstall     bool
	force         bool
	// preparedToLeave is true after the step unlinkPrepare.
	preparedToLeave bool

	replicasElsewhere []string // the region's replicas outside the cluster that leaves
	servedOnlyHere    []string // the services that have healthy endpoints only in what leaves
	heldOnlyHere      []string // the policies and routes that only the cluster has
	remainingObjects  []string // descriptions of the installed objects that still exist
	remainingNames    []string // what federator has added to kept names, once the replicas are stopped
	now               time.Time
}

// problems returns the problems that prevent the removal, and warnings about it.
func (l *unlinkState) problems() []*pb.Problem {
	out := &problemList{subject: "context " + l.from.Context}
	l.from.examineBasics(out)
	if l.from.Unreachable == "" {
		l.from.examineInviter(out) // a removal needs the same healthy replica as a join
	}
	if !l.keepsRegion() { // a region removes its own clusters without the others
		hasVote := func(r *pb.RegionStatus) bool { return !r.GetOwn() && !r.GetRemoved() && r.GetName() != l.region }
		l.from.examineIsolation(out, !l.force && slices.ContainsFunc(l.from.Agent.GetRegions(), hasVote))
	}
	if c := l.cluster; c != nil {
		out.subject = "context " + c.Context
		c.examineBasics(out)
		if c.Unreachable != "" { // extend the problem that examineBasics has just added
			out.problems[len(out.problems)-1].Action += "; if the cluster no longer exists: federator unlink --region " + cmp.Or(l.region, "REGION") +
				" --from " + l.from.Context + ", or with --cluster CLUSTER instead of --region if its region has others"
		}
		if l.uninstall {
			out.add(c.at().ExamineUninstall())
		} else {
			out.add(c.at().ExamineStop(c.Replicas))
		}
		c.warnOfDependents(out)
		switch {
		case c.ID != "" && c.ID == l.from.ID:
			out.note(severe, codeSameCluster, "--from to name a cluster that stays in the federation",
				"it names the cluster that is being removed", "pass another cluster of the federation to --from")
		case c.Agent != nil && l.from.Agent != nil && c.trustDomain() != l.from.trustDomain():
			out.note(severe, codeOtherFederation, "a member of "+l.from.trustDomain(), "it is a member of "+c.trustDomain(), "pass a cluster of that federation to --from")
		case l.uninstall && !l.force && c.hasNamespaceWithoutInstallation():
			out.noteForeignNamespace(c)
		}
	}
	if l.keepsRegion() {
		l.examineClusterRemoval(out)
		return out.problems
	}
	region := l.from.region(l.region)
	out.subject = "region " + l.region
	if c := l.cluster; c != nil && c.Agent == nil && c.Waits && region.GetReach() == "reachable" {
		out.note(severe, codeRegionTaken, "the region to run in this cluster", "the pods of "+c.Context+
			" have not joined, but the region is reachable, so it runs in another cluster", "pass that cluster's context to --context")
	}
	switch {
	case region.GetAuthority():
		out.note(severe, codeAuthority, "a region other than the authority region",
			"it is the authority region, which admits and removes regions",
			"first give that role to a region that stays, in a cluster of region "+l.region+": federator ca handover NEW-REGION\n"+
				l.from.takeoverAdvice())
	case region.GetOwn():
		out.note(severe, codeOwnRegion, "--from to name a cluster in another region",
			"it names a cluster in region "+l.region+" itself",
			"pass a cluster that stays in the federation to --from; to remove another cluster of this region, name it with --cluster")
	}
	if len(l.replicasElsewhere) > 0 {
		out.note(severe, codeOthers, "a region with replicas only in this cluster",
			"it also has "+brief.List(l.replicasElsewhere, installed.MaxNamed),
			"to keep the region, pass another of its clusters to --from; to remove it, first remove its other clusters, "+
				"and its replicas on machines with federator leave")
	}
	if network, stranded := strandedRegions(l.from.Agent.GetTopology(), l.region); len(stranded) > 0 {
		out.note(warning, codeNoGateway, "another gateway in the network "+network,
			"the regions "+brief.List(stranded, installed.MaxNamed)+" use only the gateways of this region",
			"add gateways to one of them first, or they lose the other networks: federator install --context CLUSTER --network "+
				network+" --gateway-replicas 2, or with Helm the value gateway.replicas=2")
	}
	l.warnOfLosses(out, "region")
	return out.problems
}

// next returns the next step, with its reason or what it is waiting for.
func (l *unlinkState) next() (unlinkStep, string) {
	from, leaving := l.from, l.cluster
	if from.Agent == nil {
		return unlinkWait, from.Context + ": a replica that answers: " + from.NoAnswer + from.Unreachable // the errors of replica and API server
	}
	if leaving != nil && leaving.Unreachable != "" { // its state is unknown, so do not assume that it is empty
		return unlinkWait, leaving.Context + ": the API server: " + leaving.Unreachable
	}
	if l.keepsRegion() {
		if step, reason, pending := l.nextForCluster(); pending {
			return step, reason
		}
	} else if r := from.region(l.region); r != nil {
		return l.nextForMember(r)
	}
	switch {
	case l.evacuation() != nil && !l.keepsRegion():
		return unlinkEndEvacuation, "region " + l.region + " was removed, but its evacuation is still active"
	case leaving == nil:
		return unlinkDone, ""
	case leaving.Installed && leaving.Replicas > 0 && (from.removed(l.region) || l.keepsRegion()):
		return unlinkStop, "its pods still run"
	case l.keepsRegion() && len(leaving.Pods) > 0: // a running replica would create the imports again
		return unlinkWait, "the pods of " + leaving.Context + " to terminate"
	case len(l.remainingNames) > 0:
		return unlinkGiveBack, l.remainingNames[0] + " are still there"
	case l.uninstall && len(l.remainingObjects) > 0:
		return unlinkUninstall, strings.Join(l.remainingObjects, ", ") + " are still there"
	case l.uninstall && leaving.Ending: // its namespace is terminating
		return unlinkWait, "namespace " + leaving.Namespace + " of " + leaving.Context + " to be deleted"
	}
	return unlinkDone, ""
}

// nextForMember handles a region that is still in the federation: evacuate it, let clients leave, stop its pods, and remove it.
func (l *unlinkState) nextForMember(r *pb.RegionStatus) (unlinkStep, string) {
	evacuation := l.evacuation()
	isInstalled := l.cluster != nil && l.cluster.Installed
	switch {
	case l.mustEvacuate(r):
		return unlinkDrain, "clients are still sent to region " + l.region
	case evacuation != nil && l.now.Sub(evacuation.GetStarted().AsTime()) < l.drain:
		return unlinkWait, fmt.Sprintf("clients to leave region %s (%s from the start of the evacuation)", l.region, l.drain)
	case isInstalled && l.cluster.Replicas > 0:
		return unlinkStop, "its pods still run"
	case isInstalled && len(l.cluster.Pods) > 0:
		return unlinkWait, fmt.Sprintf("%d pods of %s to terminate", len(l.cluster.Pods), l.cluster.Context)
	case r.GetReach() == "reachable" && !l.force: // the other regions refuse the removal while it answers
		return unlinkWait, "region " + l.region + " to become unreachable"
	}
	return unlinkRemove, "region " + l.region + " is unreachable"
}

func (l *unlinkState) evacuation() *pb.EvacuationInfo {
	for _, e := range l.from.Agent.GetEvacuations() {
		if e.GetRegion() == l.region {
			return e
		}
	}
	return nil
}

// mustEvacuate reports whether clients still have to be moved away from the region. --force skips that.
func (l *unlinkState) mustEvacuate(r *pb.RegionStatus) bool {
	hasTraffic := r.GetServices() > 0 && r.GetReach() == "reachable"
	return hasTraffic && !l.force && l.evacuation() == nil
}

// steps describes the remaining work for the user.
func (l *unlinkState) steps() []string {
	var out []string
	r := l.from.region(l.region) // nil if the region is not a member
	if l.keepsRegion() {
		out = l.clusterSteps()
	} else if l.mustEvacuate(r) {
		out = append(out, fmt.Sprintf("evacuate region %s from %s, and give clients %s to move to other regions", l.region, l.from.Context, l.drain))
	}
	if c := l.cluster; c != nil && c.Installed && c.Replicas > 0 && (r != nil || l.from.removed(l.region)) {
		kept := "; its disks are kept"
		if l.uninstall {
			kept = ""
		}
		out = append(out, fmt.Sprintf("scale the StatefulSet %s/federator in %s to zero", c.Namespace, c.Context)+kept)
		if c.GatewayReplicas > 0 {
			out = append(out, fmt.Sprintf("scale the Deployment %s/%s in %s to zero", c.Namespace, gatewayName, c.Context))
		}
	}
	if r != nil && !l.keepsRegion() {
		out = append(out, fmt.Sprintf("permanently remove region %s (epoch %d) from %s; it can return only by joining again", l.region, r.GetEpoch(), l.from.trustDomain()))
	}
	if l.uninstall && len(l.remainingObjects) > 0 && l.cluster != nil {
		out = append(out, fmt.Sprintf("permanently delete from %s: %s", l.cluster.Context, strings.Join(l.remainingObjects, ", ")))
	}
	return out
}

// servedOnlyIn lists the services whose healthy endpoints are all in a region, or in one of its clusters if that is not empty.
func servedOnlyIn(region, cluster string, services []*pb.ServiceSummary) []string {
	var out []string
	for _, s := range services {
		here, elsewhere := uint32(0), uint32(0)
		for _, b := range s.GetBackends() {
			if b.GetRegion() == region && (cluster == "" || b.GetCluster() == cluster) {
				here += b.GetHealthy()
			} else {
				elsewhere += b.GetHealthy()
			}
		}
		if here > 0 && elsewhere == 0 {
			out = append(out, s.GetName())
		}
	}
	return out
}
