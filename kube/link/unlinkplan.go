package link

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/kube/installed"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/peering/pb"
)

var (
	codeAuthority = problem.DeclareForCluster("authority", problem.Error, "Authority region cannot be removed",
		"The region cannot be removed, because it is the authority region.")
	codeOwnRegion = problem.DeclareForCluster("own-region", problem.Error, "Region cannot remove itself",
		"The region cannot be removed, because it is the region of `--from`.")
	codeOthers = problem.DeclareForCluster("others", problem.Error, "Region has replicas elsewhere",
		"The region cannot be removed, because it has replicas outside this cluster.")
	codeOnlyThere = problem.DeclareForCluster("only-there", problem.Warning, "Services run only in this region",
		"Some services have healthy endpoints only in the region that is being removed.")
)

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
	// unlinkUninstall deletes the installed objects.
	unlinkUninstall
)

// unlinkState is the input for choosing the next step.
type unlinkState struct {
	region string
	// from is a remaining cluster. cluster is the one that leaves, or nil if it is unreachable or gone.
	from, cluster *Facts
	drain         time.Duration
	uninstall     bool
	force         bool
	// others are the members of the region that are not in the cluster.
	others []string
	// only are the services that have healthy endpoints only in this region.
	only []string
	// left describes the installed objects that still exist.
	left []string
	now  time.Time
}

// problems returns the problems that prevent the removal, and warnings about it.
func (l *unlinkState) problems() []*pb.Problem {
	f := &problemList{subject: "context " + l.from.Context}
	l.from.examineBasics(f)
	if l.from.Unreachable == "" {
		l.from.examineInviter(f)
	}
	if c := l.cluster; c != nil {
		f.subject = "context " + c.Context
		c.examineBasics(f)
		if c.Unreachable != "" {
			f.problems[len(f.problems)-1].Action += "; if the cluster no longer exists: federator unlink --region " + l.region + " --from " + l.from.Context
		}
		if l.uninstall {
			f.add(c.at().ExamineUninstall())
		} else {
			f.add(c.at().ExamineStop(c.Replicas))
		}
		c.warnOfDependents(f)
		switch {
		case c.ID != "" && c.ID == l.from.ID:
			f.note(severe, codeSameCluster, "--from to name a cluster that stays in the federation", "it names the cluster that is being removed", "pass another cluster of the federation to --from")
		case c.Agent != nil && l.from.Agent != nil && c.trustDomain() != l.from.trustDomain():
			f.note(severe, codeOtherFederation, "a member of "+l.from.trustDomain(), "it is a member of "+c.trustDomain(), "pass a cluster of that federation to --from")
		case l.uninstall && !l.force && c.mayBeForeignNamespace():
			f.noteForeignNamespace(c)
		}
	}
	r := l.from.region(l.region)
	f.subject = "region " + l.region
	if c := l.cluster; c != nil && c.Agent == nil && c.Waits && r.GetReach() == "reachable" {
		f.note(severe, codeRegionTaken, "the region to run in this cluster", "the pods of "+c.Context+" have not joined, but the region is reachable, so it runs in another cluster", "pass that cluster's context to --context")
	}
	switch {
	case r.GetAuthority():
		f.note(severe, codeAuthority, "a region other than the authority region", "it is the authority region, which admits and removes regions", "remove the other regions instead, or see docs/operations.md, \"The authority region is lost\"")
	case r.GetOwn():
		f.note(severe, codeOwnRegion, "--from to name a cluster in another region", "it names a cluster in region "+l.region+" itself", "pass a cluster that stays in the federation to --from")
	}
	if len(l.others) > 0 {
		f.note(severe, codeOthers, "a region with replicas only in this cluster", "it also has "+brief.List(l.others, installed.MaxNamed), "remove those replicas first, with federator leave")
	}
	if network, stranded := strandedRegions(l.from.Agent.GetTopology(), l.region); len(stranded) > 0 {
		f.note(warning, codeNoGateway, "another gateway in the network "+network, "the regions "+brief.List(stranded, installed.MaxNamed)+" use only the gateways of this region",
			"add gateways to one of them first, or they lose the other networks: federator install --context CLUSTER --network "+network+" --gateway-replicas 2, or with Helm the value gateway.replicas=2")
	}
	if len(l.only) > 0 {
		f.note(warning, codeOnlyThere, "every service to have healthy endpoints in another region", fmt.Sprintf("%d are served there only: %s", len(l.only), brief.List(l.only, installed.MaxNamed)), "export them from another cluster first, or they will have no endpoints")
	}
	return f.problems
}

// next returns the next step, with its reason or what it is waiting for.
func (l *unlinkState) next() (unlinkStep, string) {
	f, c := l.from, l.cluster
	if f.Agent == nil {
		return unlinkWait, f.Context + ": a replica that answers: " + f.Silent + f.Unreachable
	}
	if c != nil && c.Unreachable != "" { // its state is unknown, so do not assume that it is empty
		return unlinkWait, c.Context + ": the API server: " + c.Unreachable
	}
	if r := f.region(l.region); r != nil {
		return l.nextForMember(r)
	}
	switch {
	case l.evacuation() != nil:
		return unlinkEndEvacuation, "region " + l.region + " was removed, but its evacuation is still active"
	case c == nil:
		return unlinkDone, ""
	case c.Installed && c.Replicas > 0 && f.removed(l.region):
		return unlinkStop, "its pods still run"
	case l.uninstall && len(l.left) > 0:
		return unlinkUninstall, strings.Join(l.left, ", ") + " are still there"
	case l.uninstall && c.Ending:
		return unlinkWait, "namespace " + c.Namespace + " of " + c.Context + " to be deleted"
	}
	return unlinkDone, ""
}

// nextForMember returns the next step for a region that is still a member.
func (l *unlinkState) nextForMember(r *pb.RegionStatus) (unlinkStep, string) {
	e := l.evacuation()
	runs := l.cluster != nil && l.cluster.Installed && (l.cluster.Replicas > 0 || len(l.cluster.Pods) > 0)
	switch {
	case e == nil && r.GetServices() > 0 && r.GetReach() == "reachable" && !l.force:
		return unlinkDrain, "clients are still sent to region " + l.region
	case e != nil && l.now.Sub(e.GetStarted().AsTime()) < l.drain:
		return unlinkWait, fmt.Sprintf("clients to leave region %s (%s from the start of the evacuation)", l.region, l.drain)
	case runs && l.cluster.Replicas > 0:
		return unlinkStop, "its pods still run"
	case runs:
		return unlinkWait, fmt.Sprintf("%d pods of %s to terminate", len(l.cluster.Pods), l.cluster.Context)
	case r.GetReach() == "reachable" && !l.force:
		return unlinkWait, "region " + l.region + " to become unreachable"
	}
	return unlinkRemove, "region " + l.region + " is unreachable"
}

func (l *unlinkState) evacuation() *pb.EvacuationInfo {
	all := l.from.Agent.GetEvacuations()
	if i := slices.IndexFunc(all, func(e *pb.EvacuationInfo) bool { return e.GetRegion() == l.region }); i >= 0 {
		return all[i]
	}
	return nil
}

func (l *unlinkState) steps() []string {
	var out []string
	r := l.from.region(l.region)
	if r.GetServices() > 0 && r.GetReach() == "reachable" && !l.force && l.evacuation() == nil {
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
	if r != nil {
		out = append(out, fmt.Sprintf("permanently remove region %s (epoch %d) from %s; it can return only by joining again", l.region, r.GetEpoch(), l.from.trustDomain()))
	}
	if l.uninstall && len(l.left) > 0 && l.cluster != nil {
		out = append(out, fmt.Sprintf("permanently delete from %s: %s", l.cluster.Context, strings.Join(l.left, ", ")))
	}
	return out
}

// servedOnlyIn returns the services whose only healthy endpoints are in the region.
func servedOnlyIn(region string, services []*pb.ServiceSummary) []string {
	var out []string
	for _, s := range services {
		here, elsewhere := uint32(0), uint32(0)
		for _, b := range s.GetBackends() {
			if b.GetRegion() == region {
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
