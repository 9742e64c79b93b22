//go:build e2e && linux

package controlplane

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/test/support/must"
)

// A profile that has lost its effect would let every test of federator pass. So one cluster gets the restrictions of
// several providers, and each must refuse something.
func TestProfileRestrictsTheCluster(t *testing.T) {
	profile := OpenShift()
	profile.SecondNode = true
	profile.PrivateControlPlane = true
	profile.CNIBinaryDir = GKE().CNIBinaryDir
	w := Need(t, Options{Clusters: []string{"us-west"}, Nodes: true, DNS: true, Profiles: map[string]Profile{"us-west": profile}})
	c, ctx := w.Clusters[0], within(t, 5*time.Minute)
	kubectl := func(line string) (string, error) { return w.Kubectl(ctx, c.Name, strings.Fields(line)...) }
	must.OK(t, c.provider.create(ctx, "shop", "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}"))
	client, server := runOn(ctx, t, c, "client", c.NodeNames()[0]), runOn(ctx, t, c, "server", c.NodeNames()[1])
	_, err := kubectl("-n shop expose pod server --port 80 --target-port 8080")
	must.OK(t, err)
	expectCall := func(t *testing.T, url string, want bool) {
		t.Helper()
		must.OK(t, Until(ctx, time.Minute, fmt.Sprintf("a call of %s to succeed: %t", url, want), func(ctx context.Context) error {
			if _, err := c.Fetch(ctx, client.Status.PodIP, url); (err == nil) != want {
				return fmt.Errorf("got %v", err)
			}
			return nil
		}))
	}
	byName, byAddress := "http://server.shop", "http://"+server.Status.PodIP+":8080"
	expectCall(t, byName, true)

	t.Run("nodes have no pod CIDRs", func(t *testing.T) {
		if got, err := kubectl("get nodes -o jsonpath={..podCIDRs}"); err != nil || got != "" {
			t.Errorf("got %q, %v", got, err)
		}
	})
	t.Run("the CNI directory is not on this machine", func(t *testing.T) {
		must.OK(t, c.OnNode(ctx, "touch", profile.CNIBinaryDir+"/written").Run())
		if _, err := os.Stat(profile.CNIBinaryDir + "/written"); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("got %v", err)
		}
	})
	t.Run("the control plane does not reach pods", func(t *testing.T) {
		if _, err := kubectl("get --request-timeout 3s --raw /api/v1/namespaces/shop/pods/server:8080/proxy/"); err == nil {
			t.Error("the API server reached port 8080")
		}
	})
	t.Run("a fixed user ID requires an SCC", func(t *testing.T) {
		if got := *server.Spec.Containers[0].SecurityContext.RunAsUser; got < firstUID || server.Annotations[SCCAnnotation] != restrictedSCC {
			t.Errorf("got the user %d, and the annotations %v", got, server.Annotations)
		}
		_, err := kubectl("-n shop create rolebinding developer --clusterrole edit --user developer")
		must.OK(t, err)
		run := `-n shop --as developer run fixed --dry-run=server --image none --overrides {"spec":{"securityContext":{"runAsUser":65532}}}`
		must.OK(t, Until(ctx, time.Minute, "a refusal", func(context.Context) error {
			if _, err := kubectl(run); err == nil || !strings.Contains(err.Error(), "runAsUser 65532 must be in the range") {
				return fmt.Errorf("got %v", err)
			}
			return nil
		}))
		_, err = kubectl("-n shop create rolebinding scc --clusterrole system:openshift:scc:nonroot-v2 --serviceaccount shop:default")
		must.OK(t, err)
		must.OK(t, Until(ctx, time.Minute, "the pod to be admitted", func(context.Context) error { _, err := kubectl(run); return err }))
	})
	t.Run("NetworkPolicies are enforced", func(t *testing.T) {
		add := func(name, spec string) {
			const policy = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: %s, namespace: shop}\nspec: %s"
			must.OK(t, c.provider.create(ctx, name, fmt.Sprintf(policy, name, spec)))
		}
		add("strangers", "{podSelector: {matchLabels: {app: server}}, ingress: [{from: [{podSelector: {matchLabels: {app: other}}}]}]}")
		expectCall(t, byAddress, false)
		add("clients", "{podSelector: {}, ingress: [{from: [{podSelector: {matchLabels: {app: client}}}], ports: [{port: http}]}]}")
		expectCall(t, byAddress, true)
		add("port-53", "{podSelector: {}, policyTypes: [Egress], egress: [{ports: [{port: 53, protocol: UDP}, {port: 8000, endPort: 9000}]}]}")
		expectCall(t, byName, false)
		expectCall(t, byAddress, true)
		add("port-5353", "{podSelector: {}, policyTypes: [Egress], egress: [{ports: [{port: 5353, protocol: UDP}]}]}")
		expectCall(t, byName, true)
	})
}

// runOn runs a pod in the namespace shop on a node, and returns it once it is ready.
func runOn(ctx context.Context, t *testing.T, c *Cluster, name, node string) *corev1.Pod {
	t.Helper()
	pods := c.Clients.Core.CoreV1().Pods("shop")
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"app": name}}, Spec: SteadyWorkloadSpec()}
	pod.Spec.NodeName = node
	must.OK(t, Until(ctx, time.Minute, "pod "+name+" to be admitted", func(ctx context.Context) error {
		_, err := pods.Create(ctx, pod, metav1.CreateOptions{})
		return err
	}))
	must.OK(t, Until(ctx, 2*time.Minute, "pod "+name+" to be ready", func(ctx context.Context) (err error) {
		pod, err = pods.Get(ctx, name, metav1.GetOptions{})
		if err == nil && (len(pod.Status.ContainerStatuses) == 0 || !pod.Status.ContainerStatuses[0].Ready) {
			err = fmt.Errorf("found %+v", pod.Status)
		}
		return err
	}))
	return pod
}
