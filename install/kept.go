package install

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/laptop"
)

var codeKeptVolumes = problem.Installation.Declare("kept-volumes", problem.Error|problem.Warning,
	"Volumes of an earlier installation remain", problem.See("installation.md#volumes-of-an-earlier-installation"))

// keptVolumes returns the claims that have outlived their StatefulSet, for example after helm uninstall. A replica that starts
// on such a volume keeps its trust domain, region, cluster and network, whatever the new installation says.
func keptVolumes(ctx context.Context, c *laptop.Cluster) (kept []corev1.PersistentVolumeClaim) {
	list, err := c.Core.CoreV1().PersistentVolumeClaims(c.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil // conflictWithVolumes still finds a conflict once the replicas run
	}
	for _, claim := range list.Items {
		if name, ok := strings.CutPrefix(claim.Name, claimPrefix); ok && laptop.Ordinal(name) >= 0 && claim.DeletionTimestamp == nil {
			kept = append(kept, claim)
		}
	}
	return kept
}

// holdsKeptReplicas reports whether kept volumes may hold the data of a region, which a new installation would resume.
// That is possible only if a replica may have run here as a member of a federation (Ran).
func (f *Facts) holdsKeptReplicas() bool { return len(f.kept) > 0 && f.Ran }

func (f *Facts) warnOfKeptVolumes(l *problemList) {
	if f.holdsKeptReplicas() {
		l.note(warning, codeKeptVolumes, "no volumes of an earlier installation", "the volume "+f.kept[0].Name+", whose region will be resumed",
			"no action is needed to resume it; otherwise "+f.at().DiscardVolumes())
	}
}

// examineKeptVolumes reports that kept volumes have another class than the requested one, or would be left unused.
func (f *Facts) examineKeptVolumes(l *problemList, requested []corev1.PersistentVolumeClaim) {
	requestedClass := "" // accepts any class
	if len(requested) > 0 {
		requestedClass = valueOf(requested[0].Spec.StorageClassName)
	}
	for _, kept := range f.kept {
		keptClass := valueOf(kept.Spec.StorageClassName)
		switch {
		case len(requested) == 0 && f.Ran:
			l.note(severe, codeKeptVolumes, "no volumes of an earlier installation", "the volume "+kept.Name+", which --ephemeral would leave unused",
				"omit --ephemeral to resume its region, or "+f.at().DiscardVolumes())
			return
		case requestedClass != "" && requestedClass != keptClass:
			l.note(severe, codeKeptVolumes, "volumes of the class "+requestedClass,
				fmt.Sprintf("the volume %s of an earlier installation, of the class %q", kept.Name, keptClass),
				"omit --storage-class to use it, or "+f.at().DiscardVolumes())
			return
		}
	}
}

func valueOf(text *string) string { return *cmp.Or(text, new("")) }

// overridden returns the settings that the replicas' volumes override, with the values that are in effect.
func (f *Facts) overridden() (names, values []string) {
	if f.Agent == nil { // no replica responds
		return nil, nil
	}
	network := f.Network
	if f.Agent.GetTopology() == nil { // a release without networks
		network = ""
	}
	for _, s := range []struct{ name, configured, actual string }{
		{"region", f.Region, f.Agent.GetSelf().GetRegion()},
		{"cluster", f.Cluster, f.Agent.GetSelf().GetCluster()},
		{"network", network, cmp.Or(f.Agent.GetSelf().GetNetwork(), catalog.DefaultNetwork)},
	} {
		if s.configured != "" && s.actual != "" && s.configured != s.actual {
			names, values = append(names, s.name), append(values, s.actual)
		}
	}
	return names, values
}

// conflictWithVolumes says how the running replicas differ from their installation, and what to do. Both results are
// empty if they agree.
func (f *Facts) conflictWithVolumes() (found, action string) {
	// Founding is the trust domain that the installation is configured to create.
	if wanted := strings.TrimSpace(f.Founding); f.Agent != nil && wanted != "" && wanted != f.trustDomain() {
		return fmt.Sprintf("the volumes hold the trust domain %s, so %s was not created, and its recovery key opens nothing", f.trustDomain(), wanted),
			"to keep " + f.trustDomain() + ", " + f.at().DropFounding() + "; otherwise " + f.at().DiscardVolumes()
	}
	names, values := f.overridden()
	if len(names) == 0 {
		return "", ""
	}
	var facts, settings, flags []string
	for i, name := range names {
		facts = append(facts, name+" "+values[i])
		settings = append(settings, name+"="+values[i])
		flags = append(flags, "--"+name+" "+values[i])
	}
	keep := f.at().ViaChart(strings.Join(settings, " and "), "run "+f.at().Federator("install", strings.Join(flags, " ")))
	return "the volumes hold a replica of " + strings.Join(facts, ", ") + ", which the installation cannot change",
		"to keep it, " + keep + "; otherwise " + f.at().DiscardVolumes()
}

// overriddenByVolumes returns an error if the running replicas are not those that the installation describes.
func (f *Facts) overriddenByVolumes() error {
	if found, action := f.conflictWithVolumes(); found != "" {
		return fmt.Errorf("context %s: %s; %s", f.Context, found, action)
	}
	return nil
}
