//go:build e2e && linux

package clusters

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// A pod that pins the old root renews under the new one, and the API server trusts the webhook's new certificate.
// The rotation does not wait for the certificates of earlier pods, so this test comes last.
func (s podSuite) rootRotation() {
	roots := func(ctx context.Context) []string {
		config, err := s.Core.AdmissionregistrationV1().MutatingWebhookConfigurations().Get(ctx, inject.ConfigurationName, metav1.GetOptions{})
		must.OK(s.T, err)
		return strings.SplitAfter(string(config.Webhooks[0].ClientConfig.CABundle), "-----END CERTIFICATE-----\n")
	}
	s.command("ca", "set", "--workload", "30s", "--yes")
	s.service("pinned")
	s.pod("pinned", "", "containers: [{$app, args: [serve]}]")
	s.requireMTLS(s.ready("pinned"))
	before := roots(s.Context())
	s.command("ca", "rotate", "root", "--without-workloads", "--yes")
	eventually(s.T, 5*time.Minute, "the old root to leave the CA bundle", func(ctx context.Context) error {
		now := roots(ctx)
		if !slices.ContainsFunc(before, func(root string) bool { return !slices.Contains(now, root) }) {
			return fmt.Errorf("it has %d certificates", len(now)-1)
		}
		return nil
	})
	s.pod("rotated", "", "containers: [{$app, args: [serve]}]")
	s.ready("rotated")
	s.gets("rotated", "http://pinned", "pinned")
	s.command("ca", "set", "--workload", "1h", "--yes")
}

// Running pods keep calling, new pods are refused, and a pod that was admitted before waits for the replicas.
func (s podSuite) replicasDown() {
	s.pod("steady", "", "containers: [{$app, args: [serve], readinessProbe: {httpGet: {port: 8080}, periodSeconds: 1, timeoutSeconds: 5}}]")
	s.pod("late", "", `schedulingGates: [{name: federator.test/wait}], restartPolicy: Never, containers: [{$app, args: [get, "http://server"]}]`)
	s.ready("steady")
	s.gets("steady", "http://server", "server")
	if left := s.certificateLeft("steady"); left < 23*time.Hour {
		s.Errorf("a new certificate is valid for %s, want 24h, so that 12h are left when it is renewed", left)
	}
	s.scaleReplicas(0)
	s.Cleanup(func() { s.scaleReplicas(1) })

	s.refuses("failed calling webhook", podYAML("refused", "", "containers: [{$app}]"))
	s.pod("unaffected", "labels: {federator.dev/inject: disabled}", "containers: [{$app, args: [serve]}]")
	release := []byte(`{"spec":{"schedulingGates":null}}`)
	_, err := s.Core.CoreV1().Pods(s.namespace).Patch(s.Context(), "late", "application/merge-patch+json", release, metav1.PatchOptions{})
	must.OK(s.T, err)
	eventually(s.T, 3*time.Minute, "the late pod to say what it waits for", func(ctx context.Context) error {
		out, err := s.containerLog(ctx, s.namespace, "late", inject.AgentContainer, 100)
		if err == nil && !strings.Contains(out, "containers cannot start yet") {
			err = fmt.Errorf("found %s", out)
		}
		return err
	})
	s.await("late", "to be pending", func(p *corev1.Pod) bool { return p.Status.Phase == corev1.PodPending })
	s.gets("steady", "http://server", "server")
	s.ready("steady")

	s.scaleReplicas(1)
	s.await("late", "to succeed", func(p *corev1.Pod) bool { return p.Status.Phase == corev1.PodSucceeded })
}

func (s podSuite) scaleReplicas(n int32) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	patch := fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, n)
	_, err := s.Core.AppsV1().StatefulSets(namespace).Patch(ctx, statefulSet, "application/merge-patch+json", patch, metav1.PatchOptions{})
	must.OK(s.T, err)
	must.OK(s.T, controlplane.Until(ctx, 3*time.Minute, fmt.Sprint(n, " replicas"), func(ctx context.Context) error { return s.areReady(ctx, n) }))
}

// certificateLeft returns how long the certificate of a pod's sidecar is still valid, by its agent's log.
func (s podSuite) certificateLeft(pod string) time.Duration {
	out, err := s.containerLog(s.Context(), s.namespace, pod, inject.AgentContainer, 100)
	must.OK(s.T, err)
	var line struct{ Until time.Time }
	for text := range strings.Lines(out) {
		if strings.Contains(text, "installed a certificate") {
			must.OK(s.T, json.Unmarshal([]byte(text), &line))
		}
	}
	return time.Until(line.Until)
}
