package install

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/replica/v1alpha1"
)

var (
	codeAPIUnreachable    = problem.Cluster.Declare("api-unreachable", problem.Error, "API server is unreachable")
	codeKubernetesVersion = problem.Cluster.Declare("kubernetes-version", problem.Error, "Kubernetes is too old")
	codeClock             = problem.Cluster.Declare("clock", problem.Error|problem.Warning, "API server's clock differs")
	codeClocksApart       = problem.Cluster.Declare("clocks-apart", problem.Error, "Clocks of the clusters differ")
	codeRights            = problem.Cluster.Declare("rights", problem.Error, "The context's user lacks a permission")
	codeRightsUnknown     = problem.Cluster.Declare("rights-unknown", problem.Warning, "Permissions were not checked")
	codeCRDsMissing       = problem.Cluster.Declare("crds-missing", problem.Error, "MCS CRDs are missing")
	codeCRDsVersion       = problem.Cluster.Declare("crds-version", problem.Error, "MCS CRDs have the wrong version")
	codeOwnCRDs           = problem.Cluster.Declare("own-crds", problem.Info, "federator's CRDs are missing")
	codeNotInstalled      = problem.Installation.Declare("not-installed", problem.Error, "federator is not installed")
	codeOtherNamespace    = problem.Installation.Declare("other-namespace", problem.Error, "federator is in another namespace")
	codeNamespaceEnding   = problem.Installation.Declare("namespace-ending", problem.Error, "Namespace is being deleted")
	codeNoConfig          = problem.Installation.Declare("no-config", problem.Error, "ConfigMap has no region or no cluster name")
	codePaused            = problem.Installation.Declare("paused", problem.Error|problem.Warning, "Replicas are scaled to zero")
	codeReplicas          = problem.Installation.Declare("replicas", problem.Error|problem.Warning, "Too few replicas are ready",
		problem.Follows(problem.OfSubject("pod")))
	codePod           = problem.Installation.Declare("pod", problem.Error, "Replica's pod is not ready")
	codeAgentNoAnswer = problem.Installation.Declare("agent-silent", problem.Error, "No replica responds",
		problem.Follows(problem.OfSubject("pod", "paused", "replicas")))
	codeAgentNotReady      = problem.Installation.Declare("agent-not-ready", problem.Error, "Replica is not ready")
	codeNoDisruptionBudget = problem.Installation.Declare("no-disruption-budget", problem.Warning, "PodDisruptionBudget is missing")
)

const (
	oldestMinor = 31 // the rules of the CRDs use the IP functions of CEL
	// mcsVersion is the version of the Multi-Cluster Services API that federator uses.
	mcsVersion = "v1beta1"
	// clockError and clockWarning are the thresholds for clock skew. Tokens and certificates are rejected beyond clockError.
	clockError   = 5 * time.Minute
	clockWarning = 10 * time.Second
)

const (
	severe  = feature.Error
	warning = feature.Warning
	info    = feature.Info
)

// problemList collects problems for the user. Each says what was expected, what was found, and which action fixes it.
type problemList struct {
	subject  string // what all the problems are about, such as "context east"
	problems []*pb.Problem
}

func (l *problemList) add(problems []feature.Problem) {
	for _, p := range problems {
		p.Subject = l.subject
		l.problems = append(l.problems, p.Proto())
	}
}

// examine adds the problems of snapshots. It skips a nil snapshot, which was not taken.
func (l *problemList) examine(f *Facts, snapshots ...installed.Snapshot) {
	facts := &installed.Facts{Target: f.at(), Now: f.now(time.Now()), Cluster: f.Cluster}
	if f.Current >= f.Replicas { // no rolling update is in progress
		facts.Release = f.Agent.GetSelf().GetBuild()
	}
	for _, s := range snapshots {
		if s != nil {
			l.add(s.Examine(facts))
		}
	}
}

func (l *problemList) note(severity string, code *problem.Kind, expected, found, action string) {
	l.add([]feature.Problem{{Severity: severity, Code: code, Expected: expected, Found: found, Action: action}})
}

// Severe returns the problems whose severity is error.
func Severe(problems []*pb.Problem) []*pb.Problem {
	return slices.DeleteFunc(slices.Clone(problems), func(p *pb.Problem) bool { return p.GetSeverity() != severe })
}

// Examine returns the problems of a cluster in which federator should be running.
func Examine(f *Facts) []*pb.Problem {
	l := &problemList{subject: "context " + f.Context}
	f.examineBasics(l)
	if f.Unreachable != "" {
		return l.problems
	}
	f.examineMCSDefinitions(l)
	l.examine(f, f.heldNames)
	switch {
	case f.Installed: // examined below
	case f.Elsewhere != "":
		f.noteOtherNamespace(l)
		return l.problems
	default:
		l.note(severe, codeNotInstalled, "StatefulSet federator in namespace "+f.Namespace, "none",
			"to join a federation: "+f.at().Federator("join", "--to CLUSTER --install")+
				"\nto create a federation: "+f.at().Federator("install", "--trust-domain NAME --recovery-key-file FILE"))
		return l.problems
	}
	f.examineOwnDefinitions(l)
	f.examinePods(l)
	if found, action := f.conflictWithVolumes(); found != "" {
		l.note(warning, codeKeptVolumes, "replicas that agree with their installation", found, action)
	}
	f.balancers().examine(l)
	f.gateway.examine(l, f.GatewayReplicas, f.at())
	f.balancers().examineUnused(l)
	l.examine(f, f.features...)
	l.examine(f, &f.ingress)
	if !f.Disruptions {
		l.note(warning, codeNoDisruptionBudget, "PodDisruptionBudget federator",
			"none, so a node drain can break the region's quorum", f.at().Reinstall())
	}
	f.DNS.examine(l, f.at(), f.Agent.GetZone())
	return l.problems
}

// Obstacles returns the problems that prevent an installation.
func Obstacles(f *Facts) []*pb.Problem {
	l := &problemList{subject: "context " + f.Context}
	f.examineBasics(l)
	if f.hasOutdatedMCSDefinition() { // a missing CRD is no obstacle, because the installation creates it
		f.examineMCSDefinitions(l)
	}
	if f.Unreachable == "" && f.Elsewhere != "" {
		f.noteOtherNamespace(l)
	}
	l.add(f.at().ExamineInstall())
	f.warnOfKeptVolumes(l)
	l.examine(f, f.injected) // the workloads with sidecars, which Look reads only before a removal
	l.add(f.ingress.ExamineRemoval())
	return l.problems
}

// warnOfDependents names the workloads that stop working without the cluster's replicas.
func (f *Facts) warnOfDependents(l *problemList) {
	l.examine(f, f.injected)
	l.add(f.ingress.ExamineRemoval())
	l.examine(f, f.dependents)
	l.examine(f, f.keptNames)
}

// AdaptAdvice rewrites the actions of a replica's problems for the way in which its cluster was installed.
func (f *Facts) AdaptAdvice(problems []*pb.Problem) { f.at().AdaptAdvice(problems) }

// noteOtherNamespace reports an installation in another namespace. A second one would overwrite the
// first one's ClusterRoleBinding.
func (f *Facts) noteOtherNamespace(l *problemList) {
	l.note(severe, codeOtherNamespace, "federator in namespace "+f.Namespace+", or nowhere in the cluster",
		"the ClusterRoleBinding federator belongs to an installation in namespace "+f.Elsewhere,
		"pass --federator-namespace "+f.Elsewhere+"; see whether it runs: "+f.at().Kubectl("-n "+f.Elsewhere+" get pods")+
			"; if that installation no longer exists: "+f.at().Kubectl("delete clusterrolebinding federator"))
}

// examineBasics reports the problems that affect every operation.
func (f *Facts) examineBasics(l *problemList) {
	if f.Unreachable != "" {
		l.note(severe, codeAPIUnreachable, "an API server that answers", f.Unreachable,
			"see kubectl --context "+f.Context+" get --raw /readyz; check your network or VPN, and that the context's credentials are still valid")
		return
	}
	if f.Minor < oldestMinor {
		l.note(severe, codeKubernetesVersion, fmt.Sprintf("Kubernetes 1.%d or later", oldestMinor), f.Server, "upgrade the cluster")
	}
	if len(f.Denied) > 0 {
		texts := lists.Strings(f.Denied)
		l.note(severe, codeRights, "to be allowed to "+strings.Join(texts, ", to "),
			"the user of the context is not allowed to", "use an administrator's context; see kubectl --context "+f.Context+" auth can-i "+texts[0])
	}
	if f.Unknown != "" {
		l.note(warning, codeRightsUnknown, "a successful check of the user's permissions",
			f.Unknown, "continue; a missing permission is reported when it is needed")
	}
	if skew := f.Ahead.Abs(); f.HasClock && skew > clockWarning {
		severity := warning
		if skew > clockError {
			severity = severe
		}
		l.note(severity, codeClock, "the API server's clock to match this machine's within "+clockWarning.String(),
			formatSkew(f.Ahead), "find out which clock is wrong, and synchronize it with NTP")
	}
	if f.Ending {
		l.note(severe, codeNamespaceEnding, "namespace "+f.Namespace, "it is being deleted",
			"wait until it is gone; if the deletion is stuck, see "+f.at().Kubectl("get namespace "+f.Namespace+" -o yaml"))
	}
}

func formatSkew(d time.Duration) string {
	if d < 0 {
		return (-d).Round(time.Second).String() + " behind"
	}
	return d.Round(time.Second).String() + " ahead"
}

func (f *Facts) hasOutdatedMCSDefinition() bool {
	for _, versions := range f.Definitions {
		if !slices.Contains(versions, mcsVersion) {
			return true
		}
	}
	return false
}

func (f *Facts) examineMCSDefinitions(l *problemList) {
	for _, plural := range []string{"serviceexports", "serviceimports"} {
		versions, ok := f.Definitions[plural]
		switch name := plural + ".multicluster.x-k8s.io"; {
		case !ok:
			l.note(severe, codeCRDsMissing, "the CustomResourceDefinition "+name, "none",
				f.at().ViaChart("crds.multiCluster=true",
					f.at().Federator("install", "")+" installs it, or "+f.at().Kubectl("apply -k deploy/clusters/crds")))
		case !slices.Contains(versions, mcsVersion):
			l.note(severe, codeCRDsVersion, name+" served as "+mcsVersion, strings.Join(versions, ", "),
				"upgrade the CRD from deploy/clusters/crds, after checking that the software that installed it supports the new version")
		}
	}
}

func (f *Facts) examineOwnDefinitions(l *problemList) {
	var missing []string
	for _, plural := range ownKinds() {
		if !slices.Contains(f.Own[plural], v1alpha1.Version) {
			missing = append(missing, plural)
		}
	}
	if len(missing) > 0 {
		l.note(info, codeOwnCRDs, "the CustomResourceDefinitions of "+v1alpha1.GroupVersion().String(),
			"no "+strings.Join(missing, " and no ")+", so users cannot create these objects",
			f.at().ViaChart("crds.federator=true", f.at().Federator("install", "")+" installs them, or "+f.at().Kubectl("apply -k deploy/clusters/crds")))
	}
}

func (f *Facts) examinePods(l *problemList) {
	if f.Region == "" || f.Cluster == "" {
		l.note(severe, codeNoConfig, "ConfigMap federator with region and cluster",
			fmt.Sprintf("region %q, cluster %q", f.Region, f.Cluster), f.at().ViaChart("", f.at().Federator("install", "--region REGION")))
	}
	if f.Ready < f.Replicas {
		severity := warning
		if f.Ready == 0 {
			severity = severe
		}
		action := "see the problems that are reported for each pod"
		if len(f.Pods) == 0 {
			action = "find out why no pod is created: " + f.at().KubectlInNamespace("describe statefulset federator")
		}
		l.note(severity, codeReplicas, fmt.Sprintf("%d pods that are ready", f.Replicas), fmt.Sprintf("%d", f.Ready), action)
	}
	if f.foundingExpired && f.Waits && f.Agent == nil { // the first pod waits for a token instead of creating a federation
		l.note(severe, codePod, "a cluster that creates a federation or joins one", "createBefore has passed or is missing, so it creates none",
			"if the federation exists, run "+f.at().Federator("join", "--to CLUSTER")+"; otherwise set a later createBefore")
	}
	if f.Replicas == 0 {
		l.note(warning, codePaused, "at least one pod", "the StatefulSet is scaled to zero", f.at().Resume())
	}
	for _, p := range f.Pods {
		p.Says = cmp.Or(p.warning, p.Says) // show also the log warnings that progress messages omit
		if cause := p.waitingFor(); cause != "" && !p.Ready {
			l.note(severe, codePod, "pod "+p.Name+" ready", cause,
				"see "+f.at().KubectlInNamespace("describe pod "+p.Name)+" and "+f.at().KubectlInNamespace("logs "+p.Name))
		}
	}
	if f.Agent == nil && f.NoAnswer != "" {
		l.note(severe, codeAgentNoAnswer, "a replica that answers", f.NoAnswer,
			"see the problems of the pods above; connecting to a replica requires the permission to create pods/exec")
	}
}

// waitingFor returns what a pod is waiting for, according to Kubernetes and to its log.
func (p *Pod) waitingFor() string {
	if p.Trouble != "" && p.Says != "" {
		return p.Trouble + "; its log: " + p.Says
	}
	return cmp.Or(p.Trouble, p.Says)
}

// Command returns a federator command for a cluster, to suggest to the user. more follows the flags.
func Command(c *laptop.Cluster, command, more string) string {
	return installed.TargetOf(c).Federator(command, more)
}
