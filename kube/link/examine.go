package link

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/kube/api/v1alpha1"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/peering/pb"
)

// Problem api-unreachable: The API server does not respond.
//
// Problem kubernetes-version: Kubernetes is older than 1.31.
//
// Problems clock, clocks-apart: The API server's clock differs from your machine's, or from the other cluster's.
//
// Problems rights, rights-unknown: The user of the context lacks a required permission, or the permissions could not be checked with a
// SelfSubjectAccessReview.
//
// Problems crds-missing, crds-version: The CRDs of the Multi-Cluster Services API are missing, or do not serve `v1beta1`.
//
// Problem own-crds: A CRD of `federator.dev` is missing.
//
// Problem not-installed: federator is not installed.
//
// Problem other-namespace: federator is installed in another namespace. A cluster can have only one installation.
//
// Problem namespace-ending: federator's namespace is being deleted.
//
// Problem no-config: The ConfigMap `federator` has no region or no cluster name.
//
// Problem paused: The StatefulSet is scaled to zero.
//
// Problems replicas, pod: Pods are not ready. The cause is given for each pod: its image, node or disk, or what its log says it is
// waiting for.
//
// Problems agent-silent, agent-not-ready: No replica responds, or the replica is not ready.
//
// Problems no-balancer, balancer-pending: A LoadBalancer Service is missing, has no port for a pod, or has no address.
//
// Problem no-disruption-budget: The PodDisruptionBudget is missing, so a node drain can break the quorum.
//
// Problems dns-zone, dns-node-local: CoreDNS does not [forward the zone](kubernetes.md#4-forward-the-dns-zone) to federator, or pods use
// NodeLocal DNSCache.

// What federator needs of a cluster.
const (
	oldestMinor = 31 // the rules of the CRDs use the IP functions of CEL
	// mcsVersion is the version of the Multi-Cluster Services API that it speaks.
	mcsVersion = "v1beta1"
	// clockError and clockWarning are the thresholds for clock skew. Tokens and certificates
	// are rejected beyond clockError.
	clockError   = 5 * time.Minute
	clockWarning = 10 * time.Second
)

// The severities of problems.
const (
	severe  = "error"
	warning = "warning"
	info    = "info"
)

// problemList collects problems.
type problemList struct {
	subject  string
	problems []*pb.Problem
}

// note adds a problem.
func (l *problemList) note(severity, code, expected, is, do string) {
	l.problems = append(l.problems, &pb.Problem{Severity: severity, Code: code, Subject: l.subject, Expected: expected, Found: is, Action: do, Check: checkOf(code)})
}

// checkOf returns the entry of [Checked] that reports a code.
func checkOf(code string) string {
	switch code {
	case "api-unreachable":
		return "API server"
	case "kubernetes-version":
		return "Kubernetes version"
	case "rights", "rights-unknown":
		return "operator's rights"
	case "clock":
		return "clock"
	case "crds-missing", "crds-version":
		return "MCS CRDs"
	case "own-crds":
		return "CRDs of federator"
	case "gateway-crds", "not-accepted":
		return "routes and policies"
	case "replicas", "paused", "pod", "gateway-pod", "agent-silent":
		return "pods"
	case "no-disruption-budget":
		return "disruption budget"
	case "no-balancer", "balancer-pending", "balancer-unused":
		return "addresses"
	case "sidecar", "sidecars-unknown", "sidecars-disabled", "sidecar-missing", "sidecar-old", "webhook", "cni", "pod-security",
		"network-plugin", "sidecar-label", "sidecar-refused", "port-protocol":
		return "sidecars of workloads"
	case "ingress-disabled", "ingress-controller", "ingress-crds", "gateway-not-programmed":
		return "ingress controller"
	case "dns-zone", "dns-node-local":
		return "cluster DNS"
	}
	return "installation"
}

// Severe are the problems that are errors.
func Severe(problems []*pb.Problem) []*pb.Problem {
	return slices.DeleteFunc(slices.Clone(problems), func(p *pb.Problem) bool { return p.GetSeverity() != severe })
}

// commandTarget returns the cluster and namespace for suggested commands.
func (f *Facts) commandTarget() commandTarget { return commandTarget{f.Context, f.Namespace} }

func (f *Facts) kubectl(args string) string { return f.commandTarget().kubectl(args) }
func (f *Facts) kubectlInNamespace(args string) string {
	return f.commandTarget().kubectlInNamespace(args)
}
func (f *Facts) federator(command, more string) string {
	return f.commandTarget().federator(command, more)
}

// Checked returns the names of the checks that Examine runs.
func Checked() []string {
	return []string{"API server", "Kubernetes version", "operator's rights", "clock", "MCS CRDs", "CRDs of federator", "installation", "pods", "disruption budget", "addresses", "cluster DNS", "sidecars of workloads", "routes and policies", "ingress controller"}
}

// Examine returns the problems of a cluster in which federator should be running.
func Examine(f *Facts) []*pb.Problem {
	l := &problemList{subject: "context " + f.Context}
	f.examineBasics(l)
	if f.Unreachable != "" {
		return l.problems
	}
	f.examineMCSDefinitions(l)
	switch {
	case f.Installed:
	case f.Elsewhere != "":
		f.misplaced(l)
		return l.problems
	default:
		l.note(severe, "not-installed", "StatefulSet federator in namespace "+f.Namespace, "none", "to join a federation: "+f.federator("join", "--to CLUSTER --install")+"\nto create a federation: "+f.federator("install", "--trust-domain NAME --recovery-key-file FILE"))
		return l.problems
	}
	f.examineOwnDefinitions(l)
	f.examinePods(l)
	f.examineVolumes(l)
	f.examineAddresses(l)
	f.gateway.examine(l, f.GatewayReplicas, f)
	f.examineUnusedBalancers(l)
	f.examineSidecars(l)
	f.examineInjection(l)
	f.examineRoutes(l)
	f.examineIngress(l)
	if !f.Disruptions {
		l.note(warning, "no-disruption-budget", "PodDisruptionBudget federator", "none, so a node drain can break the region's quorum", f.viaChart("", "run "+f.federator("install", "")+" again"))
	}
	f.examineDNS(l)
	return l.problems
}

// Obstacles returns the problems that prevent an installation.
func Obstacles(f *Facts) []*pb.Problem {
	l := &problemList{subject: "context " + f.Context}
	f.examineBasics(l)
	for _, versions := range f.Definitions {
		if !slices.Contains(versions, mcsVersion) { // those that are missing are brought
			f.examineMCSDefinitions(l)
			break
		}
	}
	if f.Unreachable == "" && f.Elsewhere != "" {
		f.misplaced(l)
	}
	f.refuseHelmInstall(l)
	f.warnOfKeptVolumes(l)
	f.warnOfInjected(l)
	f.warnOfGateways(l)
	return l.problems
}

// misplaced reports an installation in another namespace. A second one would overwrite the
// first one's ClusterRoleBinding.
func (f *Facts) misplaced(l *problemList) {
	l.note(severe, "other-namespace", "federator in namespace "+f.Namespace+", or nowhere in the cluster", "the ClusterRoleBinding federator belongs to an installation in namespace "+f.Elsewhere,
		"pass --federator-namespace "+f.Elsewhere+"; see whether it runs: "+f.kubectl("-n "+f.Elsewhere+" get pods")+
			"; if that installation no longer exists: "+f.kubectl("delete clusterrolebinding federator"))
}

// examineBasics reports the problems that affect every operation.
func (f *Facts) examineBasics(l *problemList) {
	if f.Unreachable != "" {
		l.note(severe, "api-unreachable", "an API server that answers", f.Unreachable, "see kubectl --context "+f.Context+" get --raw /readyz; check your network or VPN, and that the context's credentials are still valid")
		return
	}
	if f.Minor < oldestMinor {
		l.note(severe, "kubernetes-version", fmt.Sprintf("Kubernetes 1.%d or later", oldestMinor), f.Server, "upgrade the cluster")
	}
	if len(f.Denied) > 0 {
		texts := make([]string, len(f.Denied))
		for i, r := range f.Denied {
			texts[i] = r.String()
		}
		l.note(severe, "rights", "to be allowed to "+strings.Join(texts, ", to "), "the user of the context is not allowed to", "use an administrator's context; see kubectl --context "+f.Context+" auth can-i "+texts[0])
	}
	if f.Unknown != "" {
		l.note(warning, "rights-unknown", "a successful check of the user's permissions", f.Unknown, "continue; a missing permission is reported when it is needed")
	}
	if f.HasClock {
		f.examineClock(l)
	}
	if f.Ending {
		l.note(severe, "namespace-ending", "namespace "+f.Namespace, "it is being deleted", "wait until it is gone; if the deletion is stuck, see "+f.kubectl("get namespace "+f.Namespace+" -o yaml"))
	}
}

func (f *Facts) examineClock(l *problemList) {
	if by := f.Ahead.Abs(); by > clockWarning {
		severity := warning
		if by > clockError {
			severity = severe
		}
		l.note(severity, "clock", "the API server's clock to match this machine's within "+clockWarning.String(), ahead(f.Ahead), "find out which clock is wrong, and synchronize it with NTP")
	}
}

func ahead(d time.Duration) string {
	if d < 0 {
		return (-d).Round(time.Second).String() + " behind"
	}
	return d.Round(time.Second).String() + " ahead"
}

// examineMCSDefinitions reports missing or outdated CRDs of the Multi-Cluster Services API.
func (f *Facts) examineMCSDefinitions(l *problemList) {
	for _, plural := range []string{"serviceexports", "serviceimports"} {
		versions, ok := f.Definitions[plural]
		switch name := plural + ".multicluster.x-k8s.io"; {
		case !ok:
			l.note(severe, "crds-missing", "the CustomResourceDefinition "+name, "none", f.viaChart("crds.multiCluster=true", f.federator("install", "")+" installs it, or "+f.kubectl("apply -k deploy/clusters/crds")))
		case !slices.Contains(versions, mcsVersion):
			l.note(severe, "crds-version", name+" served as "+mcsVersion, strings.Join(versions, ", "), "upgrade the CRD from deploy/clusters/crds, after checking that the software that installed it supports the new version")
		}
	}
}

// examineOwnDefinitions reports missing CRDs of federator's own kinds.
func (f *Facts) examineOwnDefinitions(l *problemList) {
	var missing []string
	for _, plural := range ownKinds() {
		if !slices.Contains(f.Own[plural], v1alpha1.Version) {
			missing = append(missing, plural)
		}
	}
	if len(missing) > 0 {
		l.note(info, "own-crds", "the CustomResourceDefinitions of "+v1alpha1.GroupVersion().String(), "no "+strings.Join(missing, " and no ")+", so users cannot create these objects",
			f.viaChart("crds.federator=true", f.federator("install", "")+" installs them, or "+f.kubectl("apply -k deploy/clusters/crds")))
	}
}

// examinePods reports the pods that are not ready, with the cause.
func (f *Facts) examinePods(l *problemList) {
	if f.Region == "" || f.Cluster == "" {
		l.note(severe, "no-config", "ConfigMap federator with region and cluster", fmt.Sprintf("region %q, cluster %q", f.Region, f.Cluster), f.viaChart("", f.federator("install", "--region REGION")))
	}
	if f.Ready < f.Replicas {
		severity := warning
		if f.Ready == 0 {
			severity = severe
		}
		action := "see the problems that are reported for each pod"
		if len(f.Pods) == 0 {
			action = "find out why no pod is created: " + f.kubectlInNamespace("describe statefulset federator")
		}
		l.note(severity, "replicas", fmt.Sprintf("%d pods that are ready", f.Replicas), fmt.Sprintf("%d", f.Ready), action)
	}
	if f.Replicas == 0 {
		l.note(warning, "paused", "at least one pod", "the StatefulSet is scaled to zero", f.resume())
	}
	for _, p := range f.Pods {
		p.Says = cmp.Or(p.warning, p.Says)
		if is := p.waitingFor(); is != "" && !p.Ready {
			l.note(severe, "pod", "pod "+p.Name+" ready", is, "see "+f.kubectlInNamespace("describe pod "+p.Name)+" and "+f.kubectlInNamespace("logs "+p.Name))
		}
	}
	if f.Agent == nil && f.Silent != "" {
		l.note(severe, "agent-silent", "a replica that answers", f.Silent, "see the problems of the pods above; connecting to a replica requires the permission to create pods/exec")
	}
}

// waitingFor returns what a pod is waiting for, according to Kubernetes and to its log.
func (p *Pod) waitingFor() string {
	switch {
	case p.Trouble != "" && p.Says != "":
		return p.Trouble + "; its log: " + p.Says
	case p.Trouble != "":
		return p.Trouble
	}
	return p.Says
}

// examineAddresses reports load balancers that are missing or have no address.
func (f *Facts) examineAddresses(l *problemList) {
	switch {
	case !pod.Exposure(f.Expose).UsesLoadBalancer():
	case f.sharedBalancerGap() != "":
		f.reportSharedBalancerGap(l)
	case f.Expose == string(pod.ByLoadBalancer) && (len(f.Balancers) < f.Replicas || len(f.NoBalancer) > 0):
		found := fmt.Sprint(len(f.Balancers))
		if len(f.NoBalancer) > 0 {
			found = "no Service named " + strings.Join(f.NoBalancer, ", ")
		}
		l.note(severe, "no-balancer", fmt.Sprintf("Services of type LoadBalancer for each of %d pods", f.Replicas), found, f.viaChart("", "run "+f.federator("install", "")+" again"))
	default:
		for _, name := range sorted(f.Balancers) {
			if f.Balancers[name] == "" {
				is := "none yet"
				if lacks := f.BalancerLacks[name]; lacks != "" {
					is = "its load balancer has yet to " + lacks
				}
				l.note(severe, "balancer-pending", "Service "+name+" with an external address", is, "see "+f.kubectlInNamespace("describe service "+name)+"; a cluster without a load balancer controller needs "+f.exposeSetting("hostport")+" or pod")
			}
		}
	}
}

// examineDNS reports whether the cluster's DNS forwards the zone to federator.
func (f *Facts) examineDNS(l *problemList) {
	if f.DNS.usable() != nil {
		return
	}
	zone := DefaultZone
	if z := f.Agent.GetZone(); z != "" {
		zone = strings.TrimSuffix(z, ".")
	}
	switch installed, right := f.DNS.Has(zone); {
	case !installed:
		l.note(info, "dns-zone", "the cluster's DNS to forward "+zone, "no forwarding rule, so pods cannot resolve the names of exported services", f.federator("dns install", ""))
	case f.DNS.Unseen != "": // where it is to lead
	case !right && f.DNS.lacksCache(zone):
		l.note(info, "dns-zone", "a forwarding rule that keeps answering while the replicas are down", "the rule of an earlier release, which has no cache",
			"run "+f.federator("dns install", "")+" again")
	case !right:
		l.note(warning, "dns-zone", "the cluster's DNS to forward "+zone+" to "+joinAddresses(f.DNS.Service), "it forwards the zone to another address", "run "+f.federator("dns install", "")+" again")
	case f.DNS.NodeLocal:
		l.note(info, "dns-node-local", "pods that send their DNS queries to CoreDNS", "pods send their queries to NodeLocal DNSCache", f.DNS.warnings(zone)[0])
	}
}
