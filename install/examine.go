package install

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/ingress/provisioner"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/sidecarcheck"
	"github.com/federator/federator/replica/v1alpha1"
)

var (
	codeAPIUnreachable = problem.DeclareForCluster("api-unreachable", problem.Error, "API server is unreachable",
		"The API server does not respond.")
	codeKubernetesVersion = problem.DeclareForCluster("kubernetes-version", problem.Error, "Kubernetes is too old",
		"Kubernetes is older than 1.31.")
	codeClock = problem.DeclareForCluster("clock", problem.Error|problem.Warning, "API server's clock differs",
		"The API server's clock differs from your machine's.")
	codeClocksApart = problem.DeclareForCluster("clocks-apart", problem.Error, "Clocks of the clusters differ",
		"The clocks of the two clusters' API servers differ.")
	codeRights = problem.DeclareForCluster("rights", problem.Error, "Permission is missing",
		"The user of the context lacks a required permission.")
	codeRightsUnknown = problem.DeclareForCluster("rights-unknown", problem.Warning, "Permissions were not checked",
		"The permissions could not be checked with a SelfSubjectAccessReview.")
	codeCRDsMissing = problem.DeclareForCluster("crds-missing", problem.Error, "MCS CRDs are missing",
		"The CRDs of the Multi-Cluster Services API are missing.")
	codeCRDsVersion = problem.DeclareForCluster("crds-version", problem.Error, "MCS CRDs have the wrong version",
		"The CRDs of the Multi-Cluster Services API do not serve `v1beta1`.")
	codeOwnCRDs = problem.DeclareForCluster("own-crds", problem.Info, "federator's CRDs are missing",
		"A CRD of `federator.dev` is missing.")
	codeNotInstalled = problem.DeclareForCluster("not-installed", problem.Error, "federator is not installed",
		"federator is not installed.")
	codeOtherNamespace = problem.DeclareForCluster("other-namespace", problem.Error, "federator is in another namespace",
		"federator is installed in another namespace.")
	codeNamespaceEnding = problem.DeclareForCluster("namespace-ending", problem.Error, "Namespace is being deleted",
		"federator's namespace is being deleted.")
	codeNoConfig = problem.DeclareForCluster("no-config", problem.Error, "Configuration is incomplete",
		"The ConfigMap `federator` has no region or no cluster name.")
	codePaused = problem.DeclareForCluster("paused", problem.Error|problem.Warning, "Replicas are scaled to zero",
		"The StatefulSet is scaled to zero.")
	codeReplicas = problem.DeclareForCluster("replicas", problem.Error|problem.Warning, "Too few replicas are ready",
		"Fewer pods are ready than the StatefulSet asks for.")
	codePod = problem.DeclareForCluster("pod", problem.Error, "Pod is not ready",
		"A replica's pod is not ready.")
	codeAgentSilent        = problem.DeclareForCluster("agent-silent", problem.Error, "No replica responds", "No replica responds.")
	codeAgentNotReady      = problem.DeclareForCluster("agent-not-ready", problem.Error, "Replica is not ready", "The replica is not ready.")
	codeNoDisruptionBudget = problem.DeclareForCluster("no-disruption-budget", problem.Warning, "PodDisruptionBudget is missing",
		"The PodDisruptionBudget is missing, so a node drain can break the quorum.")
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

// The names of the checks, as the check command prints them. Features define further names in their own packages.
const (
	checksAPIServer = "API server"
	checksVersion   = "Kubernetes version"
	checksRights    = "operator's rights"
	checksClock     = "clock"
	checksMCS       = "MCS CRDs"
	checksOwnCRDs   = "CRDs of federator"
	checksPods      = "pods"
	checksBudget    = "disruption budget"
	checksAddresses = "addresses"
	checksDNS       = "cluster DNS"
	checksRoutes    = "routes and policies"
)

// problemList collects problems for the user. Each says what was expected, what was found, and which action fixes it.
type problemList struct {
	subject  string // what all the problems are about, such as "context east"
	problems []*pb.Problem
}

func (l *problemList) add(examinations ...feature.Examination) {
	for _, e := range examinations {
		for _, p := range e.Problems {
			p.Subject = l.subject
			l.problems = append(l.problems, p.Proto(e.Name))
		}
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
			l.add(s.Examine(facts)...)
		}
	}
}

// noteIn adds a problem that the named check has found.
func (l *problemList) noteIn(check, severity string, code problem.Code, expected, found, action string) {
	e := feature.Examination{Name: check}
	e.Note(severity, code, expected, found, action)
	l.add(e)
}

// note adds a problem of the installation as a whole.
func (l *problemList) note(severity string, code problem.Code, expected, found, action string) {
	l.noteIn(installed.Check, severity, code, expected, found, action)
}

// Severe returns the problems whose severity is error.
func Severe(problems []*pb.Problem) []*pb.Problem {
	return slices.DeleteFunc(slices.Clone(problems), func(p *pb.Problem) bool { return p.GetSeverity() != severe })
}

// Checked returns the names of the checks that Examine runs.
func Checked() []string {
	return []string{
		checksAPIServer, checksVersion, checksRights, checksClock, checksMCS, checksOwnCRDs, installed.Check, checksPods,
		checksBudget, checksAddresses, checksDNS, sidecarcheck.Check, checksRoutes, provisioner.Check,
	}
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
		l.noteIn(checksBudget, warning, codeNoDisruptionBudget, "PodDisruptionBudget federator", "none, so a node drain can break the region's quorum", f.at().Reinstall())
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
		l.noteIn(checksAPIServer, severe, codeAPIUnreachable, "an API server that answers", f.Unreachable,
			"see kubectl --context "+f.Context+" get --raw /readyz; check your network or VPN, and that the context's credentials are still valid")
		return
	}
	if f.Minor < oldestMinor {
		l.noteIn(checksVersion, severe, codeKubernetesVersion, fmt.Sprintf("Kubernetes 1.%d or later", oldestMinor), f.Server, "upgrade the cluster")
	}
	if len(f.Denied) > 0 {
		texts := lists.Strings(f.Denied)
		l.noteIn(checksRights, severe, codeRights, "to be allowed to "+strings.Join(texts, ", to "),
			"the user of the context is not allowed to", "use an administrator's context; see kubectl --context "+f.Context+" auth can-i "+texts[0])
	}
	if f.Unknown != "" {
		l.noteIn(checksRights, warning, codeRightsUnknown, "a successful check of the user's permissions",
			f.Unknown, "continue; a missing permission is reported when it is needed")
	}
	if skew := f.Ahead.Abs(); f.HasClock && skew > clockWarning {
		severity := warning
		if skew > clockError {
			severity = severe
		}
		l.noteIn(checksClock, severity, codeClock, "the API server's clock to match this machine's within "+clockWarning.String(),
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
			l.noteIn(checksMCS, severe, codeCRDsMissing, "the CustomResourceDefinition "+name, "none",
				f.at().ViaChart("crds.multiCluster=true",
					f.at().Federator("install", "")+" installs it, or "+f.at().Kubectl("apply -k deploy/clusters/crds")))
		case !slices.Contains(versions, mcsVersion):
			l.noteIn(checksMCS, severe, codeCRDsVersion, name+" served as "+mcsVersion, strings.Join(versions, ", "),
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
		l.noteIn(checksOwnCRDs, info, codeOwnCRDs, "the CustomResourceDefinitions of "+v1alpha1.GroupVersion().String(),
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
		l.noteIn(checksPods, severity, codeReplicas, fmt.Sprintf("%d pods that are ready", f.Replicas), fmt.Sprintf("%d", f.Ready), action)
	}
	if f.foundingExpired && f.Waits && f.Agent == nil { // the first pod waits for a token instead of creating a federation
		l.noteIn(checksPods, severe, codePod, "a cluster that creates a federation or joins one", "createBefore has passed or is missing, so it creates none",
			"if the federation exists, run "+f.at().Federator("join", "--to CLUSTER")+"; otherwise set a later createBefore")
	}
	if f.Replicas == 0 {
		l.noteIn(checksPods, warning, codePaused, "at least one pod", "the StatefulSet is scaled to zero", f.at().Resume())
	}
	for _, p := range f.Pods {
		p.Says = cmp.Or(p.warning, p.Says) // show also the log warnings that progress messages omit
		if cause := p.waitingFor(); cause != "" && !p.Ready {
			l.noteIn(checksPods, severe, codePod, "pod "+p.Name+" ready", cause,
				"see "+f.at().KubectlInNamespace("describe pod "+p.Name)+" and "+f.at().KubectlInNamespace("logs "+p.Name))
		}
	}
	if f.Agent == nil && f.Silent != "" {
		l.noteIn(checksPods, severe, codeAgentSilent, "a replica that answers", f.Silent,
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
