package sidecarcheck

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/inject"
)

// callWebhook creates a pod as a dry run, and notes why the API server could not call the webhook. Every other outcome,
// such as a missing permission or another policy's refusal, says nothing about the webhook.
func (in *injectionFacts) callWebhook(ctx context.Context, c *laptop.Cluster) {
	namespace := metav1.NamespaceDefault
	if len(in.namespaces) > 0 {
		namespace = in.namespaces[0].Name
	}
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "federator-check-", Labels: map[string]string{inject.InjectLabel: inject.Enabled}},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "none", Image: "none"}}},
	}
	_, err := c.Core.CoreV1().Pods(namespace).Create(ctx, pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	if err != nil {
		_, in.unreachable, _ = strings.Cut(err.Error(), `.inject.federator.dev": failed to call webhook: `)
	}
}

func (in *injectionFacts) examineWebhookCall(out *feature.Problems, facts *installed.Facts) {
	if in.unreachable == "" {
		return
	}
	action := fmt.Sprintf("if the replicas are ready, open their TCP port %d from the control plane", in.settings.Port())
	if !in.settings.HostNetwork {
		action += "\nin a private GKE cluster, " +
			facts.ViaChart("sidecars.webhookPort=10250", "run "+facts.Federator("install", "--sidecar-webhook-port 10250")) +
			"\nif the control plane reaches only nodes, " +
			facts.ViaChart("sidecars.webhookHostNetwork=true", "run "+facts.Federator("install", "--sidecar-webhook-host-network"))
	}
	out.Note(feature.Error, codeWebhook, "an API server that reaches the webhook",
		fmt.Sprintf("it cannot, so no pod that needs a sidecar can be created: %.400s", in.unreachable), action)
}
