package link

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
