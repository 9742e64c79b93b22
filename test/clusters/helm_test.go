//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/replica"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/installed"
	"github.com/federator/federator/test/support/must"
)

// releases are the Helm releases in two clusters.
type releases struct {
	*shop
	west, central *cluster
}

func TestHelmChartFromInstallationToRemoval(t *testing.T) {
	f := ownClusters(t, controlplane.Options{Clusters: []string{"us-west", "eu-central"}})
	r := releases{&shop{t, f, "shop"}, f.clusters[0], f.clusters[1]}
	r.found()
	r.joinWithSyncedToken()
	r.exportAndResolve()
	r.upgrade()
	r.loseFirstDisk()
	r.remove()
}

func (r releases) helm(c *cluster, args ...string) (string, error) {
	r.Logf("%s %s: helm %s", time.Now().Format(time.TimeOnly), c.name, strings.Join(args, " "))
	args = append(args, "--kubeconfig", r.kubeconfig, "--kube-context", c.context, "--namespace", namespace)
	helm := installed.Helm()
	if helm == "" {
		r.Fatal(`Helm is not installed: run "make tools"`)
	}
	out, err := exec.CommandContext(r.Context(), helm, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("helm: %w\n%s", err, out)
	}
	return string(out), err
}

func (r releases) kubectl(c *cluster, args ...string) string {
	r.Helper()
	return (&meshed{shop: r.shop}).kubectl(c, args...)
}

// sync installs or upgrades a cluster's release, and waits for it as Flux does.
func (r releases) sync(c *cluster, values ...string) {
	r.Helper()
	values = append(values, "region="+c.name, "dns.configureCoreDNS=true")
	out, err := r.helm(c, "upgrade", "--install", "federator", root+"/deploy/chart", "--reuse-values", "--wait", "--timeout", "8m", "--set", strings.Join(values, ","))
	must.OK(r.T, err)
	r.Log(out)
}

// found installs the first cluster, which already has the CRDs of the Multi-Cluster Services API.
func (r releases) found() {
	must.OK(r.T, r.each(r.Context(), func(ctx context.Context, c *cluster) error {
		labels := map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}
		_, err := c.Core.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace, Labels: labels}}, metav1.CreateOptions{})
		return err
	}))
	crds, err := kustomize(r.Context(), root+"/deploy/clusters/crds")
	must.OK(r.T, err)
	for i, crd := range crds {
		if strings.HasSuffix(crd.GetName(), ".multicluster.x-k8s.io") {
			must.OK(r.T, r.west.apply(r.Context(), crds[i:i+1]))
		}
	}
	_, recipient, err := replica.NewRecoveryKey()
	must.OK(r.T, err)
	r.sync(r.west, "createBefore=2999-01-01,trustDomain="+trustDomain, "recoveryRecipient="+recipient)
}

func (r releases) joinWithSyncedToken() {
	token, err := r.federator(r.Context(), "token", "create", "--context", r.west.context, "--region", r.central.name, "--cluster", r.central.name)
	must.OK(r.T, err)
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "federator-join"}, StringData: map[string]string{"token": token}}
	_, err = r.central.Core.CoreV1().Secrets(namespace).Create(r.Context(), secret, metav1.CreateOptions{})
	must.OK(r.T, err)
	r.sync(r.central)
	r.checkPasses()
	r.says("is already linked", "join", "--context", r.central.context, "--to", r.west.context)
	r.says("needs no change", "dns", "install", "--context", r.central.context)
	for _, command := range []string{"install", "uninstall"} {
		if _, err := r.federator(r.Context(), command, "--context", r.central.context, "--dry-run"); err == nil || !strings.Contains(err.Error(), "Helm release federator") {
			r.Errorf("%s: got %v, want a refusal that names the release", command, err)
		}
	}
}

func (r releases) checkPasses() {
	r.Helper()
	eventually(r.T, 3*time.Minute, "check to pass in both clusters", func(ctx context.Context) error {
		_, err := r.federator(ctx, "check", "--context", r.west.context, "--context", r.central.context)
		return err
	})
}

func (r releases) exportAndResolve() {
	must.OK(r.T, r.each(r.Context(), func(ctx context.Context, c *cluster) error { return c.makeNamespace(ctx, r.namespace) }))
	must.OK(r.T, r.west.startCaller(r.Context()))
	r.open(r.central, "checkout", 1)
	eventually(r.T, 4*time.Minute, "a call by name from us-west to eu-central", func(ctx context.Context) error {
		return r.west.expect(ctx, "http://"+r.name("checkout"), "checkout-eu-central-")
	})
}

// identities lists when each replica of a cluster joined, which changes if it loses its data.
func (r releases) identities(c *cluster) string {
	members, err := c.members(r.Context(), c.name)
	must.OK(r.T, err)
	var out strings.Builder
	for _, m := range members {
		fmt.Fprintln(&out, m.GetReplica().GetName(), m.GetReplica().GetJoinedAt().AsTime())
	}
	return out.String()
}

// upgrade restarts all pods, while the values still found a federation and the spent token exists.
func (r releases) upgrade() {
	for _, c := range r.clusters {
		before := r.identities(c)
		r.sync(c, "podLabels.upgraded=yes")
		eventually(r.T, 5*time.Minute, "the pods of "+c.name+" to be replaced", func(ctx context.Context) error {
			old, err := c.Core.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: "!upgraded"})
			if err != nil || len(old.Items) > 0 {
				return fmt.Errorf("old pods are left: %v", err)
			}
			return c.areReady(ctx, replicas)
		})
		if after := r.identities(c); after != before {
			r.Errorf("%s: the upgrade changed the replicas from\n%sto\n%s", c.name, before, after)
		}
	}
	init, err := r.west.Core.CoreV1().ConfigMaps(namespace).Get(r.Context(), pod.InitName, metav1.GetOptions{})
	must.OK(r.T, err)
	if init.Annotations[pod.FoundedAnnotation] == "" {
		r.Error("the upgrade removed the record that the trust domain was created")
	}
	r.checkPasses()
	r.answered("checkout", map[string]string{"us-west": "eu-central"})
	if _, err := r.helm(r.west, "upgrade", "federator", root+"/deploy/chart", "--reuse-values", "--set", "region=other"); err == nil || !strings.Contains(err.Error(), "cannot change") {
		r.Errorf("got %v, want a refusal to rename the region", err)
	}
}

// loseFirstDisk shows that the spent token does not keep the first pod from joining again.
func (r releases) loseFirstDisk() {
	core, before := r.central.Core.CoreV1(), r.identities(r.central)
	_, err := core.Secrets(namespace).Get(r.Context(), "federator-join", metav1.GetOptions{})
	must.OK(r.T, err)
	must.OK(r.T, core.PersistentVolumeClaims(namespace).Delete(r.Context(), "data-"+firstPod, metav1.DeleteOptions{}))
	must.OK(r.T, core.Pods(namespace).Delete(r.Context(), firstPod, metav1.DeleteOptions{}))
	eventually(r.T, 6*time.Minute, "the first pod to join again", func(ctx context.Context) error { return r.central.isReady(ctx, firstPod) })
	if r.identities(r.central) == before {
		r.Error("the first pod did not join as a new replica")
	}
}

func (r releases) remove() {
	c := r.central
	// The replicas leave such a slice behind, because its name has no pods.
	r.apply(c, "{apiVersion: v1, kind: Service, metadata: {name: kept}, spec: {selector: {app: none}, ports: [{port: 80}]}}")
	r.apply(c, "{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, endpoints: [], "+
		"metadata: {name: kept, labels: {kubernetes.io/service-name: kept, federator.dev/kept-name: 'true'}}}")
	r.says("was removed", "unlink", "--context", c.context, "--from", r.west.context, "--drain", "1s", "--yes")
	if left := r.kubectl(c, "get", "endpointslices", "-l", "federator.dev/kept-name", "-o", "name"); left != "" {
		r.Errorf("unlink has left %s", left)
	}
	r.kubectl(c, "set", "selector", "service", "kept", "app=none,federator.dev/held=true")
	_, err := r.helm(c, "uninstall", "federator", "--wait")
	must.OK(r.T, err)
	if selector := r.kubectl(c, "get", "service", "kept", "-o", "jsonpath={.spec.selector}"); selector != `{"app":"none"}` {
		r.Errorf("helm uninstall has left the selector %s", selector)
	}
	r.says("needs no change", "dns", "delete", "--context", c.context)
	for _, name := range []string{"federator-coredns-install", "federator-coredns-delete"} {
		if _, err := c.Core.RbacV1().RoleBindings("kube-system").Get(r.Context(), name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			r.Errorf("the RoleBinding kube-system/%s was not deleted: %v", name, err)
		}
	}
	_, err = c.MCS.MulticlusterV1beta1().ServiceExports(r.namespace).Get(r.Context(), "checkout", metav1.GetOptions{})
	must.OK(r.T, err)
	_, err = c.dynamic.Resource(schema.GroupVersionResource{Group: "federator.dev", Version: "v1alpha1", Resource: "drills"}).List(r.Context(), metav1.ListOptions{})
	must.OK(r.T, err)
	r.says("uninstalled from", "uninstall", "--context", c.context, "--force", "--yes")
}
