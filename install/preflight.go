package install

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/pod"
)

var (
	codeNodesOverlap = problem.Installation.Declare("nodes-overlap", problem.Error, "Node addresses overlap",
		problem.See("../install/networks.md#on-kubernetes"))
	codePodsOverlap = problem.Installation.Declare("pods-overlap", problem.Error|problem.Warning, "Pod networks overlap",
		problem.See("../install/networks.md#on-kubernetes"))
	codeSameCluster     = problem.Installation.Declare("same-cluster", problem.Error, "Both contexts are the same cluster")
	codeRegion          = problem.Installation.Declare("region", problem.Error, "Region differs from the installed one")
	codeClusterName     = problem.Installation.Declare("cluster-name", problem.Error, "Cluster name differs from the installed one")
	codeRegionTaken     = problem.Installation.Declare("region-taken", problem.Error, "Region name is taken")
	codeClusterTaken    = problem.Installation.Declare("cluster-taken", problem.Error, "Cluster name is taken")
	codeOtherFederation = problem.Installation.Declare("other-federation", problem.Error, "Cluster is in another federation")
	codeFoundsItself    = problem.Installation.Declare("founds-itself", problem.Error, "Cluster creates its own federation")
	codeOtherToken      = problem.Installation.Declare("other-token", problem.Error, "Cluster has another join token")
	codeImage           = problem.Installation.Declare("image", problem.Warning, "Clusters run different images")
	codeProtocol        = problem.Installation.Declare("protocol", problem.Error, "Releases are incompatible")
)

// Wanted holds the requested settings of the joining cluster.
type Wanted struct {
	// Install installs federator if it is missing, with Image and Expose.
	Install       bool
	Image, Expose string
	// Region and Cluster are the names to install. For an existing installation they must be empty or match.
	Region, Cluster string
	// Network is the network to install, and NoGateway omits its gateways. A cluster that has
	// joined must already be in that network, unless Network is empty.
	Network   string
	NoGateway bool
}

// target returns the installed settings, or the requested ones if nothing is installed.
func (w Wanted) target(f *Facts) Wanted {
	if f.Installed && !w.changesNetwork(f) {
		return Wanted{Region: f.Region, Cluster: f.Cluster, Expose: f.Expose, Image: f.Image, Network: f.Network, NoGateway: f.NoGateway}
	}
	return w
}

// Preflight returns the problems that prevent one cluster from joining the federation of the cluster "to". Each problem is
// noted with three texts: what was expected, what was found, and what to do.
func Preflight(joining, to *Facts, w Wanted) []*pb.Problem {
	l := &problemList{subject: "context " + to.Context}
	to.examineBasics(l)
	if to.Unreachable == "" {
		to.examineInviter(l)
		to.examineIsolation(l, false)
	}
	l.subject = "context " + joining.Context
	joining.examineBasics(l)
	if joining.Unreachable != "" || to.Unreachable != "" {
		return l.problems
	}
	if joining.ID != "" && joining.ID == to.ID {
		l.note(severe, codeSameCluster, "two clusters", "the contexts "+joining.Context+" and "+to.Context+" point to the same cluster", "pass another cluster to --to")
		return l.problems
	}
	joining.examineJoiner(l, to, w)
	examineNames(l, joining, to, w)
	examineNetworks(l, joining, to, w)
	examineReachability(l, joining, to, w.target(joining), w.networkOf(joining) == to.networkName())
	if apart := joining.Ahead - to.Ahead; joining.HasClock && to.HasClock && apart.Abs() > clockError {
		l.note(severe, codeClocksApart, "the clocks of the two clusters to match within "+clockError.String(),
			formatSkew(apart)+", compared with "+to.Context, "synchronize the clocks with NTP; until then the join is refused")
	}
	return l.problems
}

// examineInviter reports why a cluster cannot issue a join token.
func (f *Facts) examineInviter(l *problemList) {
	switch {
	case !f.Installed:
		l.note(severe, codeNotInstalled, "StatefulSet federator in namespace "+f.Namespace, "none",
			"create the federation there first: "+f.at().Federator("install", "--trust-domain NAME --recovery-key-file FILE"))
	case f.Agent == nil: // no replica has returned its status, and f.NoAnswer says why
		l.note(severe, codeAgentNoAnswer, "a replica that answers", cmp.Or(podList(f.Pods).firstStuck(), f.NoAnswer), f.at().Federator("check", ""))
	case !f.Agent.GetReady():
		l.note(severe, codeAgentNotReady, "a replica that is ready", "it waits for "+strings.Join(f.Agent.GetWaitingFor(), "; "), f.at().Federator("check", ""))
	case f.Ready < f.Replicas:
		l.note(warning, codeReplicas, fmt.Sprintf("%d pods that are ready", f.Replicas), fmt.Sprint(f.Ready), f.at().Federator("check", ""))
	}
}

// examineIsolation reports a region that reaches no other. With two regions, the loss of one looks like that, so the authority region
// may go on. lacksVotes is true for a removal to which unreachable regions would have to agree.
func (f *Facts) examineIsolation(l *problemList, lacksVotes bool) {
	if !f.Agent.GetIsolated() {
		return
	}
	severity, action := severe, "rule out a fault of its own network: "+f.at().Federator("check", "")
	switch {
	case !f.region(f.Agent.GetSelf().GetRegion()).GetAuthority():
		action += "\n" + f.takeoverAdvice()
	case lacksVotes:
		action += "\nonly if the other regions are permanently lost, pass --force"
	default:
		severity = warning
	}
	l.note(severity, feature.CodeIsolated, "a region that can reach the other regions", "all other regions are unreachable from there", action)
}

func (f *Facts) takeoverAdvice() string {
	return "only if the authority region is permanently lost: " + f.at().Federator("ca takeover", "--key-file RECOVERY-KEY")
}

func (f *Facts) examineJoiner(l *problemList, to *Facts, w Wanted) {
	willInstallCRDs := w.Install && !f.Installed
	if !willInstallCRDs || f.hasOutdatedMCSDefinition() {
		f.examineMCSDefinitions(l)
	}
	pausedWithData := f.Replicas == 0 && f.Ran && !f.Ephemeral // a member has run here, and its disks remain
	memberOf := f.trustDomain()                                // "" if no replica of the joining cluster responds
	switch {
	case !f.Installed && !w.Install:
		l.note(severe, codeNotInstalled, "StatefulSet federator in namespace "+f.Namespace, "none",
			"pass --install, or install it yourself:\n  "+f.at().Federator("install", "--region "+cmp.Or(w.Region, "REGION"))+
				"\n  "+f.at().Federator("join", "--to "+to.Context))
	case !f.Installed && f.Elsewhere != "":
		f.noteOtherNamespace(l)
	case !f.Installed:
		f.warnOfKeptVolumes(l)
	case memberOf != "" && to.trustDomain() != "" && memberOf != to.trustDomain():
		l.note(severe, codeOtherFederation, "a cluster that is in no federation, or in "+to.trustDomain(), "it is a member of "+memberOf,
			"a cluster can belong to only one federation; remove it from that one first: "+
				f.at().Removal("CLUSTER")+", where CLUSTER is another cluster of "+memberOf)
	case (memberOf != "" || pausedWithData) && to.removed(f.Region):
		l.note(severe, feature.CodeRegionRemoved, "a region of "+to.trustDomain(),
			"region "+f.Region+" was removed from it, and this cluster's disks still hold that region's data",
			f.at().Removal(to.Context)+", then install it and join again")
	case memberOf == "" && f.Founding != "" && !f.Founded: // it is configured to create a trust domain, and has not done so yet
		l.note(severe, codeFoundsItself, "a cluster that is waiting to join",
			"its ConfigMap "+pod.InitName+" tells it to create the trust domain "+f.Founding, f.at().DropFounding())
	case memberOf == "" && f.Replicas == 0:
		l.note(severe, codePaused, "at least one pod", "the StatefulSet is scaled to zero", f.at().Resume())
	case memberOf == "" && f.Secret != nil && f.Secret.TrustDomain == "": // join records the trust domain on its own Secrets
		l.note(severe, codeOtherToken, "no Secret "+pod.JoinSecret(firstPod), "the Secret exists, and this command did not create it",
			"if nobody else is joining this cluster: "+f.at().KubectlInNamespace("delete secret "+pod.JoinSecret(firstPod)))
	}
	if image := w.target(f).Image; to.Image != "" && image != "" && image != to.Image {
		l.note(warning, codeImage, "the image of "+to.Context+": "+to.Image, image, "no action is needed during an upgrade; otherwise install the same image")
	}
	for _, cluster := range []*Facts{f, to} {
		if err := raftprotocol.CheckPeer("context "+cluster.Context, int(cluster.Agent.GetBuild().GetMaxProtocol())); err != nil {
			l.note(severe, codeProtocol, "release "+raftprotocol.OldestPeerRelease+" or later in both clusters", err.Error(),
				cluster.at().ViaChart("image.tag="+raftprotocol.OldestPeerRelease, cluster.at().Federator("install", "--image IMAGE")))
		}
	}
}

func examineNames(l *problemList, joining, to *Facts, w Wanted) {
	target := w.target(joining)
	if target.Region == "" || target.Cluster == "" {
		if joining.Installed || w.Install {
			l.note(severe, codeNoConfig, "a region and a cluster", fmt.Sprintf("region %q, cluster %q", target.Region, target.Cluster),
				joining.at().ViaChart("", joining.at().Federator("install", "--region REGION")))
		}
		return
	}
	if w.Region != "" && target.Region != w.Region {
		l.note(severe, codeRegion, "region "+w.Region, "it is installed as "+target.Region, "omit --region, or uninstall the cluster and install it again")
	}
	if w.Cluster != "" && target.Cluster != w.Cluster {
		l.note(severe, codeClusterName, "cluster "+w.Cluster, "it is installed as "+target.Cluster, "omit --cluster, or uninstall the cluster and install it again")
	}
	// Look for names that are taken, unless the cluster has joined and would find its own, or no replica of "to" can list them.
	if joining.Agent != nil || to.Agent == nil {
		return
	}
	switch r := to.region(target.Region); {
	case r == nil:
		mentionSharedRegion(l, joining, to, target.Region)
	case to.runsIn(target.Region):
		examineSharedRegion(l, joining, to, w)
	default:
		l.note(severe, codeRegionTaken, "a region name that is not in use in "+to.trustDomain(), fmt.Sprintf("region %s exists and is %s", r.GetName(), r.GetReach()),
			fmt.Sprintf("to add this cluster to that region, pass one of its clusters to --to; or install it with another --region; "+
				"or, if this cluster was rebuilt and the region is its old one, "+
				"remove the region first: federator unlink --region %s --from %s", r.GetName(), to.Context))
	}
	for _, c := range to.Agent.GetClusters() {
		if c.GetName() == target.Cluster && c.GetRegion() != target.Region && to.region(c.GetRegion()) != nil {
			l.note(severe, codeClusterTaken, "a cluster name that is not in use",
				"cluster "+c.GetName()+" exists in region "+c.GetRegion(), "install it with another --cluster")
		}
	}
}

func overlapRemedy(joining, to *Facts, sameNetwork bool) string {
	if sameNetwork {
		return "without gateways, workloads need routable pod networks that do not overlap; " + separateNetworks(joining, to)
	}
	return "install both clusters with " + joining.at().ExposeSetting("shared-loadbalancer") + ", so that their replicas can reach each other"
}

// examineReachability reports overlapping addresses. Pod networks matter to the replicas if either cluster has --expose pod,
// and to the workloads if no gateways lie between the clusters (sameNetwork).
func examineReachability(l *problemList, joining, to *Facts, target Wanted, sameNetwork bool) {
	remedy := overlapRemedy(joining, to, sameNetwork)
	if to.runsIn(target.Region) {
		remedy = "the clusters of a region need pod networks that do not overlap; " + ownRegion(joining, to, " --network NAME")
	}
	expose := cmp.Or(target.Expose, string(pod.ByPod))
	if expose == string(pod.ByPod) || to.Expose == string(pod.ByPod) {
		examinePodNetworks(l, joining, to, expose, remedy)
	} else if n, ok := overlap(joining.Networks, to.Networks); ok && sameNetwork {
		l.note(warning, codePodsOverlap, "pod networks that do not overlap, since workloads connect to the pods of other clusters directly",
			n.String()+" is in both clusters: the replicas can be linked, but calls between the clusters' workloads will fail or reach the wrong pod", remedy)
	}
	if expose == string(pod.ByHostPort) && to.Expose == string(pod.ByHostPort) {
		for _, a := range joining.Nodes {
			if slices.Contains(to.Nodes, a) {
				l.note(severe, codeNodesOverlap, "node addresses that differ between the clusters", a.String()+
					" is a node of both clusters", "use "+joining.at().ExposeSetting("shared-loadbalancer")+" instead of hostport; "+remedy)
				return
			}
		}
	}
	ofMember := problemList{subject: "context " + to.Context}
	to.balancers().examine(&ofMember)
	l.problems = append(l.problems, ofMember.problems...)
}

// examinePodNetworks reports overlapping pod networks. A replica's actual address in the other cluster's network is an error.
// Overlapping CIDRs are only a warning, because they may be unused.
func examinePodNetworks(l *problemList, joining, to *Facts, expose, remedy string) {
	exposed := map[*Facts]string{joining: expose, to: to.Expose}
	for _, pair := range [][2]*Facts{{joining, to}, {to, joining}} {
		cluster, other := pair[0], pair[1]
		for _, p := range cluster.Pods {
			for _, n := range other.Networks {
				if n.Contains(p.Address) && exposed[cluster] == string(pod.ByPod) {
					l.note(severe, codePodsOverlap, "pod networks that do not overlap, since pods are reached at their own addresses (--expose pod)",
						fmt.Sprintf("pod %s of %s is at %s, which is in the pod network %s of %s", p.Name, cluster.Context, p.Address, n, other.Context), remedy)
					return
				}
			}
		}
	}
	if n, ok := overlap(joining.Networks, to.Networks); ok {
		l.note(warning, codePodsOverlap, "pod networks that do not overlap, since pods are reached at their own addresses (--expose pod)",
			n.String()+" is in both clusters", remedy)
	}
}

func overlap(a, b []netip.Prefix) (netip.Prefix, bool) {
	for _, p := range a {
		for _, q := range b {
			if p.Overlaps(q) {
				return p, true
			}
		}
	}
	return netip.Prefix{}, false
}
