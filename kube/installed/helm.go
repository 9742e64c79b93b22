package installed

import (
	"regexp"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/pod"
)

var codeHelm = problem.Installation.Declare("helm", problem.Error|problem.Warning, "Helm manages the installation",
	problem.See("../install/helm.md"))

// The Helm chart owns the objects of its installation. The commands do not apply or delete them,
// because Helm, Argo CD or Flux would revert the change or fail at the next upgrade.

// helmOwner describes what manages a Helm installation.
func (t Target) helmOwner() string {
	if t.HelmRelease == "" {
		return "it is managed through the Helm chart"
	}
	return "it is managed by the Helm release " + t.HelmRelease
}

// ViaChart returns the fix for a problem: otherwise, or for a Helm installation an upgrade of the
// release. setting is the chart value that the upgrade needs, if any.
func (t Target) ViaChart(setting, otherwise string) string {
	switch {
	case !t.Helm:
		return otherwise
	case setting != "":
		return "set " + setting + " in the chart's values, and run helm upgrade or sync your GitOps application"
	}
	return "run helm upgrade, or sync your GitOps application"
}

// Reinstall returns how to bring back a missing object.
func (t Target) Reinstall() string { return t.ViaChart("", "run "+t.Federator("install", "")+" again") }

// Resume returns how to start an installation that is scaled to zero.
func (t Target) Resume() string {
	return t.ViaChart("paused=false", t.KubectlInNamespace("scale statefulset federator --replicas=3"))
}

// ExposeSetting returns the flag or the chart value that selects how replicas are exposed.
func (t Target) ExposeSetting(mode string) string {
	if t.Helm {
		return "the chart value expose=" + mode
	}
	return "--expose " + mode
}

// Removal returns how to remove the cluster with its volumes. from is a cluster that stays.
func (t Target) Removal(from string) string {
	if t.Helm {
		return `follow "Remove a cluster" in docs/install/helm.md`
	}
	return t.Federator("unlink", "--from "+from+" --uninstall")
}

// chartAdvice translates what replicas advise into chart values. A replica does not know how it was installed, and
// it may be of an earlier release.
var chartAdvice = []struct {
	advice  *regexp.Regexp
	setting string
}{
	{regexp.MustCompile(`kubectl -n \S+ scale statefulset \S+ --replicas=(\d+).*`), "replicas=$1"},
	{regexp.MustCompile(`start the gateway's Envoys with "federator install --context CLUSTER --egress-gateway" or "[^"]*"`),
		"egressGateway.enabled=true"},
}

// plainInstall matches the advice to install again without flags. Each flag needs an entry in chartAdvice.
var plainInstall = regexp.MustCompile(`(?:run )?federator\sinstall --context CLUSTER($|[^ ]| [^-])`)

// anyInstall matches the advice to give gateways to some cluster of a network, which need not be the checked one.
var anyInstall = regexp.MustCompile(`federator\sinstall --context CONTEXT --network ([-a-z0-9]+)`)

// AdaptAdvice rewrites the actions of a replica's problems for the way in which its cluster was installed.
func (t Target) AdaptAdvice(problems []*pb.Problem) {
	if !t.Helm {
		return
	}
	for _, p := range problems {
		for _, a := range chartAdvice {
			p.Action = a.advice.ReplaceAllString(p.GetAction(), t.ViaChart(a.setting, ""))
		}
		p.Action = plainInstall.ReplaceAllString(p.GetAction(), t.ViaChart("", "")+"$1")
		p.Action = anyInstall.ReplaceAllString(p.GetAction(),
			"helm upgrade with the values network=$1 and gateway.replicas=2, or without Helm $0")
	}
}

// ExamineInstall refuses to install over a Helm installation.
func (t Target) ExamineInstall() []feature.Problem {
	var out feature.Problems
	if t.Helm {
		out.Note(feature.Error, codeHelm, "an installation that this command may change", t.helmOwner(),
			"change the chart's values, and run helm upgrade or sync your GitOps application; see docs/install/helm.md")
	}
	return out
}

// ExamineUninstall refuses to delete a Helm installation.
func (t Target) ExamineUninstall() []feature.Problem {
	var out feature.Problems
	if !t.Helm {
		return out
	}
	remove := "delete the GitOps application"
	if t.HelmRelease != "" {
		remove = "helm uninstall " + t.HelmRelease + " --kube-context " + t.Context + " --namespace " + t.Namespace +
			", or delete its HelmRelease"
	}
	out.Note(feature.Error, codeHelm, "an installation that this command may delete", t.helmOwner(),
		"1. if the cluster is linked to others: "+t.Federator("unlink", "--from CLUSTER")+"\n2. "+remove+
			"\n3. to delete the namespace, the disks and the imports: "+t.Federator("uninstall", "--force"))
	return out
}

// ExamineStop warns that Helm would start the replicas again after they were stopped.
func (t Target) ExamineStop(replicas int) []feature.Problem {
	var out feature.Problems
	if t.Helm && replicas > 0 {
		out.Note(feature.Warning, codeHelm, "replicas that stay stopped",
			t.helmOwner()+", so an upgrade or a GitOps sync would start them again",
			"suspend automatic syncing first, and uninstall the release afterwards; see docs/install/helm.md")
	}
	return out
}

// DiscardVolumes returns how to delete the volumes of an earlier installation.
func (t Target) DiscardVolumes() string {
	if t.Helm {
		return "remove the cluster with its volumes, as in docs/install/helm.md"
	}
	return "delete the volumes with " + t.Federator("uninstall", "--force") +
		", adding --from CLUSTER if the region is still part of a federation"
}

// DropFounding returns how to withdraw the request to create a trust domain.
func (t Target) DropFounding() string {
	return t.ViaChart(`trustDomain="" and recoveryRecipient=""`, "run "+t.KubectlInNamespace("delete configmap "+pod.InitName))
}
