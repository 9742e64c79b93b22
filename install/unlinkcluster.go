package install

import (
	"context"
	"fmt"
	"slices"
	"time"

	grpccodes "google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/regionpb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
)

// If --from is in the region of the cluster that leaves, the region stays. The order is then the reverse of a region's removal:
// the replicas leave while they still run, one at a time, because the region may need their votes for that. Only then do the
// pods stop. A replica that another one has removed does not join again by itself.

var (
	codeNoQuorum = problem.Installation.Declare("no-quorum", problem.Error, "Region has no leader",
		problem.See("../operate/clusters.md#a-cluster-is-lost"))
	codeOnlyCopy  = problem.Installation.Declare("only-copy", problem.Warning, "Policies exist only in this cluster")
	codeFewRemain = problem.Installation.Declare("few-remain", problem.Warning, "Few replicas remain")
)

// keepsRegion reports whether only a cluster leaves, and --from is another cluster of its region.
func (l *unlinkState) keepsRegion() bool {
	return l.clusterName != "" && l.from.runsIn(l.region) && l.from.Agent.GetSelf().GetCluster() != l.clusterName
}

// findRegionOfCluster handles a cluster that is known only by its name, which must be in the region of --from.
func (l *unlinkState) findRegionOfCluster() error {
	self := l.from.Agent.GetSelf()
	l.region = self.GetRegion()
	if l.clusterName == self.GetCluster() {
		return fmt.Errorf("cluster %s is that of --from; pass a cluster that stays to --from", l.clusterName)
	}
	for _, c := range l.from.Agent.GetClusters() {
		if c.GetName() == l.clusterName && c.GetRegion() != l.region {
			return fmt.Errorf("cluster %s is in region %s; pass another cluster of that region to --from, or remove the whole region with --region %[2]s",
				l.clusterName, c.GetRegion())
		}
	}
	return nil
}

// clusterExists reports whether the region still has a record of the cluster that leaves.
func (l *unlinkState) clusterExists() bool {
	return slices.ContainsFunc(l.from.Agent.GetClusters(), func(c *pb.ClusterStatus) bool {
		return c.GetName() == l.clusterName && c.GetRegion() == l.region
	})
}

// leavers returns the cluster's replicas in the order of their removal. Dead ones go first, so that the quorum never comes
// to depend on them. The leader goes last, so that the leadership moves only once.
func (l *unlinkState) leavers() []*pb.Member {
	order := func(m *pb.Member) int {
		if m.GetState() != "alive" {
			return -1
		}
		return slices.Index([]string{"standby", "voter", "leader"}, m.GetRole())
	}
	leavers := l.from.replicasOf(l.clusterName)
	slices.SortStableFunc(leavers, func(a, b *pb.Member) int { return order(a) - order(b) })
	return leavers
}

func (l *unlinkState) clusterAnswers() bool {
	return slices.ContainsFunc(l.leavers(), func(m *pb.Member) bool { return m.GetState() == "alive" })
}

// clusterEvacuation returns the evacuation of all services from the cluster, or nil.
func (l *unlinkState) clusterEvacuation() *pb.EvacuationInfo {
	for _, e := range l.from.Agent.GetScopedEvacuations() {
		if s := e.GetScope(); e.GetRegion() == l.region && s.GetCluster() == l.clusterName && s.GetService() == "" && s.GetZone() == "" {
			return e
		}
	}
	return nil
}

// mustEvacuateCluster reports whether clients may still be sent to the cluster. An operator's evacuation is replaced, because
// it may be partial, or end before the cluster is gone.
func (l *unlinkState) mustEvacuateCluster() bool {
	return l.clusterExists() && !l.force && l.clusterEvacuation().GetReason() != unlinkReason
}

// examineClusterRemoval reports what prevents the removal of one cluster, and what its region loses.
func (l *unlinkState) examineClusterRemoval(out *problemList) {
	out.subject = "cluster " + l.clusterName
	leavers := l.leavers()
	if c := l.cluster; c != nil && c.Agent == nil && c.Waits && l.clusterAnswers() {
		out.note(severe, codeClusterTaken, "the cluster's replicas to run in "+c.Context, "the pods of "+c.Context+
			" have not joined, but replicas of that cluster answer, so it runs elsewhere", "pass that cluster's context to --context")
	}
	if l.from.Agent.GetRaft().GetLeader() == "" && l.clusterExists() {
		out.note(severe, codeNoQuorum, "a leader in region "+l.region, "none, so its members cannot be changed",
			"start the stopped replicas, or see why they are unreachable: "+l.from.at().Federator("check", "")+
				"\nonly if most voters are permanently lost: "+l.from.at().Federator("region recover", ""))
	}
	if remaining := len(l.from.replicasInRegion()) - len(leavers); remaining < 3 && len(leavers) > 0 {
		out.note(warning, codeFewRemain, "three replicas in region "+l.region+" afterwards", fmt.Sprint(remaining),
			"to tolerate the loss of a replica, "+l.from.at().ViaChart("replicas=3", "run "+l.from.at().Federator("install", "--replicas 3")))
	}
	topology := l.from.Agent.GetTopology()
	inNetwork := slices.DeleteFunc(slices.Clone(topology.GetGateways()), func(g *pb.GatewayStatus) bool {
		return g.GetNetwork() != topology.GetNetwork()
	})
	staysBehind := func(g *pb.GatewayStatus) bool { return g.GetCluster() != l.clusterName }
	if len(topology.GetNetworks()) > 1 && len(inNetwork) > 0 && !slices.ContainsFunc(inNetwork, staysBehind) {
		out.note(warning, codeNoGateway, "another gateway in the network "+topology.GetNetwork(), "all of them run in this cluster",
			"add gateways first, or the region loses the other networks: "+l.from.addGatewayCommand(topology.GetNetwork()))
	}
	l.warnOfLosses(out, "cluster")
}

// warnOfLosses lists the services and policies that go with the cluster or the region, which "place" names.
func (l *unlinkState) warnOfLosses(out *problemList, place string) {
	if len(l.servedOnlyHere) > 0 {
		out.note(warning, codeOnlyThere, "every service to have healthy endpoints in another "+place,
			fmt.Sprintf("%d are served there only: %s", len(l.servedOnlyHere), brief.List(l.servedOnlyHere, installed.MaxNamed)),
			"export them from another cluster first, or they will have no endpoints")
	}
	if len(l.heldOnlyHere) > 0 {
		out.note(warning, codeOnlyCopy, "every policy and route to be in another cluster too",
			"no other cluster has an equal copy of "+brief.List(l.heldOnlyHere, maxListedObjects),
			"apply them in a cluster that stays, or they stop applying; without its AccessPolicy or MTLSPolicy, a service may accept more calls")
	}
}

// maxListedObjects is high, because the user has to copy each object.
const maxListedObjects = 200

// nextForCluster returns the next step while the region knows the cluster, and false afterwards.
func (l *unlinkState) nextForCluster() (step unlinkStep, reason string, pending bool) {
	evacuation, leaving := l.clusterEvacuation(), l.cluster
	switch {
	case l.mustEvacuateCluster():
		return unlinkDrainCluster, "clients are still sent to cluster " + l.clusterName, true
	case !l.clusterExists() && evacuation != nil:
		return unlinkEndClusterEvacuation, "cluster " + l.clusterName + " was removed, but its evacuation is still active", true
	case !l.clusterExists():
		return unlinkDone, "", false
	case evacuation != nil && !l.force && l.now.Sub(evacuation.GetStarted().AsTime()) < l.drain:
		return unlinkWait, fmt.Sprintf("clients to leave cluster %s (%s from the start of the evacuation)", l.clusterName, l.drain), true
	case leaving != nil && leaving.GatewayReplicas > 0 && !l.preparedToLeave:
		return unlinkPrepare, "its gateways still run", true
	case leaving != nil && l.uninstall && !l.preparedToLeave:
		return unlinkPrepare, "its webhook needs its replicas", true
	case leaving != nil && leaving.gateway.pods > 0 && leaving.GatewayReplicas == 0 && l.clusterAnswers(): // they need their replicas to drain
		return unlinkWait, "the gateways of " + leaving.Context + " to drain", true
	case len(l.leavers()) > 0:
		return unlinkLeave, "its replicas are still members", true
	}
	return unlinkDeleteCluster, "its services are still published", true
}

// clusterSteps describes the steps of [unlinkState.nextForCluster] for the user.
func (l *unlinkState) clusterSteps() (out []string) {
	if l.mustEvacuateCluster() {
		out = append(out, fmt.Sprintf("evacuate cluster %s, and give clients %s to move to other clusters", l.clusterName, l.drain))
	}
	names := lists.Map(l.leavers(), func(m *pb.Member) string { return m.GetReplica().GetName() })
	if len(names) > 0 {
		out = append(out, "hand over the votes and the leadership of "+brief.List(names, installed.MaxNamed)+", and remove them one at a time")
	}
	if l.clusterExists() {
		out = append(out, fmt.Sprintf("delete cluster %s with its services; region %s keeps its CA and its objects", l.clusterName, l.region))
	}
	return out
}

// doForCluster takes a step of [unlinkState.nextForCluster].
func (u *Unlink) doForCluster(ctx context.Context, step unlinkStep, state *unlinkState) error {
	if step == unlinkPrepare {
		u.preparedToLeave = true
		stopGateways(ctx, u.Cluster, u.Progress)
		if u.Uninstall { // the sidecar webhook must go before the replicas that serve it
			return uninstallOptional(ctx, u.Cluster, u.Progress)
		}
		return nil
	}
	agent, err := u.From.Agent(ctx)
	if err != nil {
		return err
	}
	defer agent.Close()
	scope := &evacuationpb.Scope{Region: state.region, Cluster: state.clusterName}
	switch step {
	case unlinkDrainCluster:
		u.Progress("evacuating cluster " + state.clusterName)
		var e *pb.EvacuationInfo
		e, err = evacuationpb.NewEvacuationsClient(agent).Start(ctx, &evacuationpb.StartRequest{
			Scope: scope, Percent: 100, Duration: durationpb.New(state.drain + time.Hour), Reason: unlinkReason,
		})
		if e.GetIgnored() != "" {
			u.Progress("some services keep using the cluster until it is removed: " + e.GetIgnored())
		}
	case unlinkLeave:
		name := state.leavers()[0].GetReplica().GetName()
		u.Progress("removing replica " + name)
		_, err = pb.NewOperatorClient(agent).Leave(ctx, &pb.LeaveRequest{Name: name})
	case unlinkDeleteCluster:
		u.Progress("deleting cluster " + state.clusterName)
		_, err = regionpb.NewClustersClient(agent).Delete(ctx, &regionpb.DeleteClusterRequest{Cluster: state.clusterName})
	case unlinkEndClusterEvacuation:
		_, err = evacuationpb.NewEvacuationsClient(agent).Stop(ctx, &evacuationpb.StopRequest{Scope: scope})
	}
	if status.Code(err) == grpccodes.NotFound && step != unlinkDrainCluster { // the facts did not have the last step yet
		return nil
	}
	return err
}
