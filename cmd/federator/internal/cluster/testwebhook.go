package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/spf13/cobra"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/deploy"
	"github.com/federator/federator/install"
	"github.com/federator/federator/install/components"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/mesh/webhookprobe"
)

const skipWebhookUsage = "enable sidecars without testing that the API server can reach their webhook"

// testWebhookCmd runs in the pod of a [webhookprobe.Probe].
func (a *app) testWebhookCmd() *cobra.Command {
	return &cobra.Command{
		Use: webhookprobe.Command + " HOST:PORT", Short: "Answer the API server as a webhook does (used by install)",
		Hidden: true, Annotations: usage.WithLocal(nil), Args: usage.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), webhookprobe.Lifetime)
			defer cancel()
			l, err := new(net.ListenConfig).Listen(ctx, "tcp", args[0])
			if err != nil {
				return err
			}
			return webhookprobe.Serve(ctx, l, []byte(a.Env(webhookprobe.CredentialsVariable)))
		},
	}
}

// withReachableWebhook tests whether the API server can reach the sidecars' webhook, if v enables or moves it. If not, and
// mayChangePort is set, it tries the kubelet's port, which firewalls leave open. It returns v with the port that works. If the
// test itself cannot run, it only prints a note.
func (a *app) withReachableWebhook(ctx context.Context, c *laptop.Cluster, v deploy.Values, mayChangePort bool) (deploy.Values, error) {
	current, err := components.Sidecars(ctx, c.Core, c.Namespace)
	unchanged := current.Enabled && current.Port() == v.Sidecars.Port() && current.HostNetwork == v.Sidecars.HostNetwork
	if err != nil || !v.Sidecars.Enabled || unchanged {
		return v, err
	}
	var unreachable *webhookprobe.UnreachableError
	if err := a.probeWebhook(ctx, c, v); !errors.As(err, &unreachable) {
		if err != nil && ctx.Err() == nil {
			a.Progress(fmt.Sprintf("note: the webhook was not tested: %v; before you label a namespace, run %s", err, install.Command(c, "check", "")))
		}
		return v, ctx.Err()
	}
	if mayChangePort && !v.Sidecars.HostNetwork && v.Sidecars.Port() != inject.KubeletPort {
		v.Sidecars.WebhookPort = inject.KubeletPort
		if a.probeWebhook(ctx, c, v) == nil {
			a.Progress(fmt.Sprintf("the webhook uses port %d, because the API server cannot reach port %d", inject.KubeletPort, unreachable.Port))
			return v, nil
		}
	}
	return v, fmt.Errorf("context %s: %w\n"+
		"the sidecars' webhook would refuse every pod of a labelled namespace, so nothing was applied except the namespace %s\n"+
		"open that port from the control plane, or pass an open one with --sidecar-webhook-port; "+
		"if the control plane reaches only nodes, pass --sidecar-webhook-host-network; see docs/install/providers.md",
		c.Context, unreachable, c.Namespace)
}

// probeWebhook applies the namespace of the manifests, and runs the test in it with a pod modeled on the replicas.
func (a *app) probeWebhook(ctx context.Context, c *laptop.Cluster, v deploy.Values) error {
	if nodes, err := c.Core.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: 1}); err == nil && len(nodes.Items) == 0 {
		return errors.New("the cluster has no nodes")
	}
	manifests, err := deploy.Render(v)
	if err != nil {
		return err
	}
	objects, err := install.Objects(manifests)
	var wanted appsv1.StatefulSet
	for _, o := range objects {
		switch o.GetKind() {
		case "Namespace":
			namespaces := c.Dynamic.Resource(corev1.SchemeGroupVersion.WithResource("namespaces"))
			_, applyErr := namespaces.Apply(ctx, o.GetName(), &o, metav1.ApplyOptions{FieldManager: "federator"})
			err = errors.Join(err, applyErr)
		case "StatefulSet":
			err = errors.Join(err, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &wanted))
		}
	}
	if err != nil {
		return err
	}
	pod := wanted.Spec.Template.Spec
	if set, err := c.Core.AppsV1().StatefulSets(c.Namespace).Get(ctx, wanted.Name, metav1.GetOptions{}); err == nil {
		current := set.Spec.Template.Spec // the user may have added these fields, and install keeps them
		pod.Tolerations = current.Tolerations
		pod.NodeSelector = current.NodeSelector
		pod.ImagePullSecrets = current.ImagePullSecrets
	}
	a.Progress(fmt.Sprintf("testing whether the API server of %s can reach a webhook at port %d", c.Context, v.Sidecars.Port()))
	return webhookprobe.Probe{Client: c.Core, Target: installed.TargetOf(c), Replicas: pod, Port: v.Sidecars.Port()}.Run(ctx)
}
