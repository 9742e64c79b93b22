package link

import (
	"regexp"

	"github.com/federator/federator/peering/pb"
)

// Problem helm: The installation comes from the [Helm chart](helm.md), so `install` and `uninstall` do not change it. For `unlink`, it is
// a warning that a sync would start the replicas again.

// The Helm chart owns the objects of its installation. The commands do not apply or delete them,
// because Helm, Argo CD or Flux would revert the change or fail at the next upgrade.

// helmOwner describes what manages a Helm installation.
func (f *Facts) helmOwner() string {
	if f.helmRelease == "" {
		return "it is managed through the Helm chart"
	}
	return "it is managed by the Helm release " + f.helmRelease
}

// viaChart returns the fix for a problem: otherwise, or for a Helm installation an upgrade of the
// release. setting is the chart value that the upgrade needs, if any.
func (f *Facts) viaChart(setting, otherwise string) string {
	switch {
	case !f.helm:
		return otherwise
	case setting != "":
		return "set " + setting + " in the chart's values, and run helm upgrade or sync your GitOps application"
	}
	return "run helm upgrade, or sync your GitOps application"
}

// resume returns how to start an installation that is scaled to zero.
func (f *Facts) resume() string {
	return f.viaChart("paused=false", f.kubectlInNamespace("scale statefulset federator --replicas=3"))
}

// exposeSetting returns the flag or the chart value that selects how replicas are exposed.
func (f *Facts) exposeSetting(mode string) string {
	if f.helm {
		return "the chart value expose=" + mode
	}
	return "--expose " + mode
}

// removal returns how to remove the cluster with its volumes. from is a cluster that stays.
func (f *Facts) removal(from string) string {
	if f.helm {
		return `follow "Remove a cluster" in docs/helm.md`
	}
	return f.federator("unlink", "--from "+from+" --uninstall")
}

// chartAdvice translates what replicas advise into chart values. A replica does not know how it was installed, and
// it may be of an earlier release.
var chartAdvice = []struct {
	advice  *regexp.Regexp
	setting string
}{
	{regexp.MustCompile(`kubectl -n \S+ scale statefulset \S+ --replicas=(\d+).*`), "replicas=$1"},
	{regexp.MustCompile(`(?:run )?federator install --context CLUSTER`), ""},
}

// anyInstall matches the advice to give gateways to some cluster of a network, which need not be the checked one.
var anyInstall = regexp.MustCompile(`federator\sinstall --context CONTEXT --network ([-a-z0-9]+)`)

// AdaptAdvice rewrites the actions of a replica's problems for the way in which its cluster was installed.
func (f *Facts) AdaptAdvice(problems []*pb.Problem) {
	if !f.helm {
		return
	}
	for _, p := range problems {
		for _, a := range chartAdvice {
			p.Action = a.advice.ReplaceAllString(p.GetAction(), f.viaChart(a.setting, ""))
		}
		p.Action = anyInstall.ReplaceAllString(p.GetAction(), "helm upgrade with the values network=$1 and gateway.replicas=2, or without Helm $0")
	}
}

func (f *Facts) refuseHelmInstall(l *problemList) {
	if f.helm {
		l.note(severe, "helm", "an installation that this command may change", f.helmOwner(),
			"change the chart's values, and run helm upgrade or sync your GitOps application; see docs/helm.md")
	}
}

func (f *Facts) refuseHelmUninstall(l *problemList) {
	if !f.helm {
		return
	}
	remove := "delete the GitOps application"
	if f.helmRelease != "" {
		remove = "helm uninstall " + f.helmRelease + " --kube-context " + f.Context + " --namespace " + f.Namespace + ", or delete its HelmRelease"
	}
	l.note(severe, "helm", "an installation that this command may delete", f.helmOwner(),
		"1. if the cluster is linked to others: "+f.federator("unlink", "--from CLUSTER")+"\n2. "+remove+
			"\n3. to delete the namespace, the disks and the imports: "+f.federator("uninstall", "--force"))
}

func (f *Facts) warnOfHelmRestart(l *problemList) {
	if f.helm && f.Replicas > 0 {
		l.note(warning, "helm", "replicas that stay stopped", f.helmOwner()+", so an upgrade or a GitOps sync would start them again",
			"suspend automatic syncing first, and uninstall the release afterwards; see docs/helm.md")
	}
}
