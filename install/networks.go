package install

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/pod"
)

var (
	codeNetwork      = problem.Installation.Declare("network", problem.Error, "Network differs from the installed one")
	codeNoGateway    = problem.Installation.Declare("no-gateway", problem.Error|problem.Warning, "Network has no gateway")
	codePodAddresses = problem.Installation.Declare("pod-addresses", problem.Warning,
		"Pod addresses are unreachable from another network")
)

// networkAnnotation holds the network in the pod template of the replicas. Manifests that were built with kustomize lack it.
const networkAnnotation = "federator.dev/network"

// networkName returns the name of the cluster's network. The pods of one network reach each other without gateways.
// A replica's status (f.Agent, which is nil if none responds) overrides the ConfigMap (f.Network).
func (f *Facts) networkName() string {
	if f.Agent != nil {
		return cmp.Or(f.Agent.GetTopology().GetNetwork(), catalog.DefaultNetwork)
	}
	return cmp.Or(f.Network, catalog.DefaultNetwork)
}

// networkApplied reports whether the StatefulSet agrees with the network in the ConfigMap. It does
// not after an interrupted installation, because the StatefulSet is applied last.
func (f *Facts) networkApplied() bool {
	annotationAgrees := f.templateNetwork == "" || f.templateNetwork == f.Network
	return f.Network == "" || (f.passesNetwork && annotationAgrees) // passesNetwork means that the pod template has --network
}

// hasJoined reports whether the cluster's replicas belong to a federation, have created one (Founded), or may belong to one.
func (f *Facts) hasJoined() bool { return f.Agent != nil || f.Founded || f.mayBeMember() }

// MayInstallNetwork returns an error if the cluster cannot be installed with the network, because it has joined in another.
func MayInstallNetwork(f *Facts, network string) error {
	current := f.networkName()
	if f.Installed && network != "" && network != current && f.hasJoined() {
		return fmt.Errorf("context %s has joined in the network %s, and a region cannot change its network; "+
			"pass --network %[2]s, or remove the cluster (%s) and join it again with --network %s",
			f.Context, current, f.at().Federator("unlink", "--from CLUSTER --uninstall"), network)
	}
	return nil
}

// changesNetwork reports whether a join has to install the cluster again, to put it into the
// requested network. That is possible until it has joined, and only if Helm does not manage it.
func (w Wanted) changesNetwork(f *Facts) bool {
	differs := w.Network != "" && (f.Network != w.Network || !f.networkApplied())
	return differs && w.Install && f.Installed && !f.helm && !f.hasJoined()
}

// staleNetwork reports whether a pod that has not joined was started for another network.
func (f *Facts) staleNetwork(p Pod) bool {
	hasLatestRevision := f.Revision != "" && p.Revision == f.Revision
	noMemberRuns := f.Agent == nil && f.Ready == 0
	return noMemberRuns && p.network != f.Network && !hasLatestRevision
}

// networkOf returns the name of the network in which a cluster is or will be.
func (w Wanted) networkOf(f *Facts) string {
	if f.Agent != nil {
		return f.networkName()
	}
	return cmp.Or(w.target(f).Network, catalog.DefaultNetwork)
}

// examineNetworks reports why the workloads of two clusters could not be connected through gateways.
func examineNetworks(l *problemList, joining, to *Facts, w Wanted) {
	network := w.networkOf(joining)
	if w.Network != "" && w.Network != network {
		// The first fix is for Helm, the second for other installations.
		action := joining.at().ViaChart("network="+w.Network, "add --install")
		if joining.hasJoined() {
			action = "a region cannot change its network: omit --network, or remove the cluster (" + joining.at().Removal(to.Context) + ") and join it again"
		}
		l.note(severe, codeNetwork, "network "+w.Network, "it is installed in the network "+network, action)
		return
	}
	if to.Agent == nil || network == to.networkName() || to.runsIn(w.target(joining).Region) { // examineSharedRegion reports the last
		return
	}
	target := w.target(joining) // the settings that the cluster will have after the join
	hasGateway := target.Network != "" && !target.NoGateway
	joining.examineNetworkAccess(l, to.Agent, network, target, hasGateway)
	ofMember := problemList{subject: "context " + to.Context}
	installedSettings := Wanted{}.target(to)
	to.examineNetworkAccess(&ofMember, to.Agent, to.networkName(), installedSettings, to.gateway.installed)
	to.gateway.examine(&ofMember, to.GatewayReplicas, to.at())
	l.problems = append(l.problems, ofMember.problems...)
}

// examineNetworkAccess reports that other networks could not reach a cluster's workloads or replicas.
func (f *Facts) examineNetworkAccess(l *problemList, federation *pb.StatusResponse, network string, target Wanted, hasGateway bool) {
	inNetwork := func(g *pb.GatewayStatus) bool { return g.GetNetwork() == network }
	hasGateway = hasGateway || slices.ContainsFunc(federation.GetTopology().GetGateways(), inNetwork) // any region's will do
	byPod := target.Expose == "" || target.Expose == string(pod.ByPod)
	switch {
	case !hasGateway && !f.Installed:
		l.note(severe, codeNoGateway, "a gateway in the network "+network,
			"none, so its workloads could not call or be called from other networks", "pass --network "+network+", and omit --gateway-replicas 0")
	case !hasGateway:
		l.note(severe, codeNoGateway, "a gateway in the network "+network,
			"none, so its workloads could not call or be called from other networks", "add one: "+f.addGatewayCommand(network))
	case byPod:
		l.note(warning, codePodAddresses, "replicas that other networks can reach", "they are exposed at their pod addresses (--expose pod)",
			"no action is needed if other networks can reach those; otherwise "+
				f.at().ViaChart("expose=shared-loadbalancer", "run "+f.at().Federator("install", "--expose shared-loadbalancer")))
	}
}

func (f *Facts) addGatewayCommand(network string) string {
	if f.NoGateway {
		return f.at().ViaChart("gateway.replicas=2", f.at().Federator("install", "--gateway-replicas 2"))
	}
	values := "network=" + network
	if f.Expose == string(pod.ByPod) {
		values += " and expose=shared-loadbalancer"
	}
	return f.at().ViaChart(values, f.at().Federator("install", "--network "+network))
}

// pathProgress returns what the gateways of two linked clusters are still waiting for, or "".
func pathProgress(joining, to *Facts) string {
	if waiting := joining.gateway.awaited(joining.GatewayReplicas); waiting != "" {
		return joining.Context + ": " + waiting
	}
	for _, side := range [][2]*Facts{{joining, to}, {to, joining}} {
		here, region := side[0], side[1].Agent.GetSelf().GetRegion()
		for _, p := range here.Agent.GetTopology().GetPaths() {
			if p.GetRegion() != region || p.GetState() == string(catalog.PathUp) {
				continue
			}
			cause := p.GetState()
			if cause == string(catalog.PathDown) {
				cause += "; its gateways must be able to connect to " + strings.Join(p.GetRemoteAddresses(), ", ")
			}
			return fmt.Sprintf("%s: the path to region %s to be up (%s)", here.Context, region, cause)
		}
	}
	return ""
}

// strandedRegions returns the regions that would lose their last gateway if the given region left, and their network.
func strandedRegions(t *pb.TopologyStatus, region string) (network string, stranded []string) {
	i := slices.IndexFunc(t.GetGateways(), func(g *pb.GatewayStatus) bool { return g.GetRegion() == region })
	if i < 0 || len(t.GetNetworks()) < 2 {
		return "", nil
	}
	network = t.GetGateways()[i].GetNetwork()
	if slices.ContainsFunc(t.GetGateways(), func(g *pb.GatewayStatus) bool { return g.GetNetwork() == network && g.GetRegion() != region }) {
		return "", nil
	}
	for _, n := range t.GetNetworks() {
		if n.GetName() == network {
			stranded = slices.DeleteFunc(slices.Clone(n.GetRegions()), func(r string) bool { return r == region })
		}
	}
	return network, stranded
}
