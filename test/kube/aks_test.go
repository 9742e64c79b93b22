//go:build e2e && linux

package kube_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/deploy"
	"github.com/federator/federator/install"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/installed"
	"github.com/federator/federator/test/support/must"
)

const enforcerDisabled = "admissions.enforcer/disabled"

func webhooksOf(t *testing.T, c *controlplane.Cluster) *admissionv1.MutatingWebhookConfiguration {
	t.Helper()
	client := c.Clients.Core.AdmissionregistrationV1().MutatingWebhookConfigurations()
	config, err := client.Get(t.Context(), inject.ConfigurationName, metav1.GetOptions{})
	must.OK(t, err)
	return config
}

// editSelectors makes the webhooks look like those of release 0.5.0 on AKS: they lack the annotation, and another
// field manager has added two expressions to each selector.
func editSelectors(t *testing.T, c *controlplane.Cluster, manager string) {
	t.Helper()
	config := webhooksOf(t, c)
	delete(config.Annotations, enforcerDisabled)
	for _, w := range config.Webhooks {
		w.NamespaceSelector.MatchExpressions = append(w.NamespaceSelector.MatchExpressions,
			metav1.LabelSelectorRequirement{Key: "control-plane", Operator: metav1.LabelSelectorOpNotIn, Values: []string{"true"}},
			metav1.LabelSelectorRequirement{Key: "kubernetes.azure.com/managedby", Operator: metav1.LabelSelectorOpNotIn, Values: []string{"aks"}})
	}
	client := c.Clients.Core.AdmissionregistrationV1().MutatingWebhookConfigurations()
	_, err := client.Update(t.Context(), config, metav1.UpdateOptions{FieldManager: manager})
	must.OK(t, err)
}

func TestInstallTakesTheSelectorsBackOnlyFromAKS(t *testing.T) {
	admin := need(t, controlplane.Options{Clusters: []string{west}}).Cluster(west)
	c, err := laptop.New(admin.Config, laptop.Access{Context: west})
	must.OK(t, err)
	manifests, _ := rendered(t, deploy.Values{Region: west, Sidecars: inject.Installation{Enabled: true}})
	install := func() error { return install.Install(t.Context(), c, nil, manifests, func(string) {}) }
	must.OK(t, install())
	want := webhooksOf(t, admin)

	editSelectors(t, admin, "admissionsenforcer")
	must.OK(t, install())
	got := webhooksOf(t, admin)
	if diff := cmp.Diff(want.Webhooks, got.Webhooks); diff != "" || got.Annotations[enforcerDisabled] != "true" {
		t.Errorf("got the annotations %v, and these differences from the manifests:\n%s", got.Annotations, diff)
	}

	editSelectors(t, admin, "kubectl-edit")
	if err := install(); err == nil || !strings.Contains(err.Error(), "another field manager") {
		t.Errorf("after a user's edit: got %v, want a conflict", err)
	}
}

// runHelm runs a Helm command in federator's namespace.
func runHelm(t *testing.T, world *controlplane.World, args ...string) string {
	t.Helper()
	if installed.Helm() == "" {
		t.Fatal(`Helm is not installed: run "make tools"`)
	}
	args = slices.Concat(args, []string{"--kubeconfig", world.Kubeconfig, "--kube-context", west, "--namespace", laptop.DefaultNamespace})
	out, err := exec.CommandContext(t.Context(), installed.Helm(), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("helm %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// syncRelease installs or upgrades the chart, without waiting for its pods.
func syncRelease(t *testing.T, world *controlplane.World, values string) string {
	t.Helper()
	return runHelm(t, world, "upgrade", "--install", "federator", "../../deploy/chart", "--create-namespace", "--set", "region="+west+","+values)
}

func TestHelmUpgradesWebhooksThatAKSHasEdited(t *testing.T) {
	world := need(t, controlplane.Options{Clusters: []string{west}})
	admin := world.Cluster(west)
	syncRelease(t, world, "sidecars.enabled=true,image.tag=v1")
	editSelectors(t, admin, "admissionsenforcer")
	for _, tag := range []string{"v2", "v3"} {
		syncRelease(t, world, "sidecars.enabled=true,image.tag="+tag)
	}
	if got := webhooksOf(t, admin).Annotations; got[enforcerDisabled] != "true" {
		t.Errorf("AKS would edit the webhooks again: their annotations are %v", got)
	}
}
