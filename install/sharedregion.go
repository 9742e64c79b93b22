package install

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/connectiontest"
	"github.com/federator/federator/kube/pod"
)

// A cluster shares a region if it joins under the region's name, through a cluster of that region.

var (
	codeTooFar = problem.Installation.Declare("too-far", problem.Error, "Cluster is too far from its region",
		problem.See("../operate/clusters.md#one-region-or-two"))
	codeSameCloudRegion = problem.Installation.Declare("same-cloud-region", problem.Warning, "Two regions are in one cloud region",
		problem.See("../operate/clusters.md#one-region-or-two"))
)

// replicasOf returns the members in one cluster, as the cluster's replica knows them.
func (f *Facts) replicasOf(cluster string) []*pb.Member {
	return slices.DeleteFunc(slices.Clone(f.members), func(m *pb.Member) bool { return m.GetReplica().GetCluster() != cluster })
}

// replicasInRegion returns the members in the region of the cluster's replica.
func (f *Facts) replicasInRegion() []*pb.Member {
	own := f.Agent.GetSelf().GetRegion()
	return slices.DeleteFunc(slices.Clone(f.members), func(m *pb.Member) bool { return m.GetReplica().GetRegion() != own })
}

// runsIn reports whether a replica of the cluster responds, and belongs to the region.
func (f *Facts) runsIn(region string) bool {
	return f.Agent != nil && f.Agent.GetSelf().GetRegion() == region
}

// replicaName returns the name under which the first pod of a cluster joins through the cluster "to".
func replicaName(joining, to *Facts) string {
	if to.runsIn(joining.Region) {
		return kubenames.Qualified(joining.Cluster, firstPod)
	}
	return firstPod
}

// ownRegion is the alternative for a cluster that cannot share a region.
func ownRegion(joining, to *Facts, flags string) string {
	steps := "make " + joining.Context + " a region of its own:"
	if joining.Installed {
		steps += "\n  " + joining.at().ViaChart("another region", joining.at().Federator("uninstall", ""))
	}
	return steps + "\n  " + joining.at().Federator("join", "--to "+to.Context+" --install --region REGION"+flags)
}

// examineSharedRegion reports why a cluster cannot join the region of the cluster "to".
func examineSharedRegion(l *problemList, joining, to *Facts, w Wanted) {
	target := w.target(joining)
	// The replica of an interrupted join is already a member, and its token is still there.
	if replicas := to.replicasOf(target.Cluster); len(replicas) > 0 && joining.Secret == nil {
		l.note(severe, codeClusterTaken, "a cluster name that is not in use",
			fmt.Sprintf("cluster %s of region %s has the replica %s", target.Cluster, target.Region, replicas[0].GetReplica().GetName()),
			fmt.Sprintf("install it with another --cluster; only if it is that cluster, and was rebuilt, remove the old one first: "+
				"federator unlink --cluster %s --from %s", target.Cluster, to.Context))
	}
	if network := w.networkOf(joining); network != to.networkName() {
		l.note(severe, codeNetwork, "the network "+to.networkName()+", because a region has one network", network,
			ownRegion(joining, to, " --network "+network))
	}
}

// zoneSuffix is what follows the name of a cloud region in its zones: us-west-2a, us-west1-a and westus2-1.
var zoneSuffix = regexp.MustCompile(`^(-?[a-z]|-\d)$`)

// mentionSharedRegion tells the user of a new region that a member runs in the same cloud region. Only the nodes of the cluster
// "to" can be read. The other members are recognized by the zones of their replicas.
func mentionSharedRegion(l *problemList, joining, to *Facts, region string) {
	if joining.cloudRegion == "" {
		return
	}
	neighbor := ""
	if to.cloudRegion == joining.cloudRegion {
		neighbor = to.Agent.GetSelf().GetRegion()
	}
	for _, m := range to.members {
		rest, isInside := strings.CutPrefix(m.GetReplica().GetZone(), joining.cloudRegion)
		if neighbor == "" && isInside && zoneSuffix.MatchString(rest) {
			neighbor = m.GetReplica().GetRegion()
		}
	}
	if neighbor == "" {
		return
	}
	l.note(warning, codeSameCloudRegion, "regions that fail independently",
		fmt.Sprintf("the regions %s and %s would both be in the cloud region %s", region, neighbor, joining.cloudRegion),
		fmt.Sprintf("to make them one region, join with --region %[1]s, and --to a cluster of %[1]s; to keep two, no action is needed, "+
			"but minRegions counts both, so test their joint loss: federator what-if %[1]s %s", neighbor, region))
}

// testRoundTrip reports a cluster that is too far from the region's replicas. It is silent if the time cannot be measured.
func (j *Join) testRoundTrip(ctx context.Context, l *problemList, joining, to *Facts, replicas []Pod) {
	args := []string{"--round-trip"}
	for _, p := range replicas {
		args = append(args, net.JoinHostPort(p.Address.String(), pod.PeerPort))
	}
	text, _ := strings.CutPrefix(testFrom(ctx, j.Cluster, firstPod, args...), connectiontest.RoundTripLine)
	if roundTrip, err := time.ParseDuration(text); err == nil && roundTrip > connectiontest.MaxRoundTrip {
		l.note(severe, codeTooFar, "a cluster near "+to.Context+", because both would be in region "+joining.Region,
			connectiontest.TooFar(roundTrip), ownRegion(joining, to, "")+"\nto join in spite of that, pass --skip-network-check")
	}
}

// voterProgress returns what a cluster that has joined a region waits for, or "". Fewer than three replicas have only one voter.
func voterProgress(joining, to *Facts) string {
	self := joining.Agent.GetSelf()
	if !to.runsIn(self.GetRegion()) || len(to.replicasInRegion()) < 3 {
		return ""
	}
	clustersWithVoters := map[string]bool{}
	for _, m := range to.replicasInRegion() {
		if m.GetRole() == "voter" || m.GetRole() == "leader" {
			clustersWithVoters[m.GetReplica().GetCluster()] = true
		}
	}
	if clustersWithVoters[self.GetCluster()] || len(clustersWithVoters) >= 3 { // there may be more clusters than voters
		return ""
	}
	return joining.Context + ": a replica to become a voter of region " + self.GetRegion()
}
