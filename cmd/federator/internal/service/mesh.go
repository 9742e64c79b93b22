package service

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/install"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/mesh/podpatch"
	"github.com/federator/federator/xds/translate/envoy"
)

const envoyImage = inject.DefaultEnvoyImage

// meshFlags are the flags of "federator mesh", which patches a Kubernetes workload for proxyless gRPC or an explicit Envoy.
type meshFlags struct {
	bootstrapFlags
	namespace, image string
	containers       []string
	apply, remove    bool
	inject           bool
	cpu, memory      string
	within           time.Duration
	// resources are cpu and memory, parsed.
	resources corev1.ResourceList
}

func (a *app) meshCmd() *cobra.Command {
	flags := meshFlags{bootstrapFlags: bootstrapFlags{svid: envoy.DefaultSVID}}
	cmd := &cobra.Command{
		Use: "mesh [KIND/]NAME -n NAMESPACE --context CLUSTER", Short: "Add workload identity and xDS to a Kubernetes workload", Args: usage.Args(cobra.ExactArgs(1)),
		Long: `Print the changes that a Deployment, StatefulSet or DaemonSet needs for proxyless gRPC
with mTLS, or make them with --apply. They add a certificate volume, which the kubelet
fills and renews, and a ConfigMap. The workload's exported Services then offer mTLS.
Java and Node get a relay sidecar. For other programs, --envoy adds an Envoy sidecar.

Requires Kubernetes 1.37, or 1.34 or later with the feature gates PodCertificateRequest,
ClusterTrustBundle and ClusterTrustBundleProjection.

With --serve, --apply waits until the pods are replaced, and then changes the targetPort
of the exported Services from the program's port to Envoy's. --delete changes it back.

With --inject, print the transparent sidecar that the webhook would add, as a patch for
GitOps. That requires "federator install --sidecars", and none of the feature gates.`,
		Example: `  federator mesh checkout -n shop --context us-west --apply
  federator mesh statefulset/db -n shop --context us-west --envoy --serve 0.0.0.0:5433=5432`,
		RunE: func(cmd *cobra.Command, args []string) error {
			w, err := podpatch.Named(flags.namespace, args[0])
			if err != nil {
				return usage.Wrap(err)
			}
			cluster, err := kubecontext.Cluster(&a.Connection)
			if err == nil {
				err = w.Read(cmd.Context(), cluster)
			}
			switch {
			case err != nil:
				return err
			case flags.inject:
				return a.printInjection(cmd.Context(), w)
			case flags.remove:
				return a.unmesh(cmd.Context(), w)
			}
			return a.mesh(cmd.Context(), cluster, w, &flags)
		},
	}
	flags.register(cmd)
	a.RequireContext(cmd, "the cluster that the workload is in")
	usage.Before(cmd, func() error {
		if flags.inject {
			return checkInjectFlags(cmd)
		}
		return flags.parseSidecar(cmd)
	})
	return cmd
}

func (f *meshFlags) register(cmd *cobra.Command) {
	set := cmd.Flags()
	set.StringVarP(&f.namespace, "namespace", "n", "", "the workload's namespace")
	set.BoolVar(&f.apply, "apply", false, "change the workload, which replaces its pods")
	set.BoolVar(&f.remove, "remove", false, "undo what --apply added")
	set.BoolVar(&f.inject, "inject", false, "print the transparent sidecar as a patch")
	set.StringSliceVar(&f.containers, "container", nil, "container that uses gRPC, repeatable (default: all)")
	set.StringVar(&f.image, "image", "", "image of the relay or Envoy sidecar (default: that of the replicas, or "+envoyImage+")")
	set.StringVar(&f.cpu, "sidecar-cpu", "", "the sidecar's CPU request and limit (default: by the pod's QoS class)")
	set.StringVar(&f.memory, "sidecar-memory", "", "the sidecar's memory request and limit (default: by the pod's QoS class)")
	set.DurationVar(&f.within, "within", 10*time.Minute, "how long --apply may take, including the wait for the new pods with --serve")
	f.envoy.metrics = "0.0.0.0:15090"
	f.envoy.adminSocket = podpatch.AdminSocket
	f.addClientKindFlags(cmd)
	usage.Required(cmd, "namespace")
	usage.Exclusive(cmd, "envoy", "container")
}

func (f *meshFlags) parseSidecar(cmd *cobra.Command) error {
	for _, name := range []string{"image", "sidecar-cpu", "sidecar-memory"} {
		if cmd.Flags().Lookup(name).Value.String() != "" && !f.envoy.enabled && !f.needsRelay() {
			return fmt.Errorf("--%s is for a sidecar: also pass --envoy, or --language java or node", name)
		}
	}
	f.resources = corev1.ResourceList{}
	for name, text := range map[corev1.ResourceName]string{corev1.ResourceCPU: f.cpu, corev1.ResourceMemory: f.memory} {
		if text == "" {
			continue
		}
		amount, err := resource.ParseQuantity(text)
		if err != nil || amount.Sign() <= 0 {
			return fmt.Errorf("--sidecar-%s %q: expected a positive Kubernetes quantity, such as 500m for CPU or 256Mi for memory", name, text)
		}
		f.resources[name] = amount
	}
	return nil
}

func (a *app) mesh(ctx context.Context, cluster *laptop.Cluster, w *podpatch.Workload, flags *meshFlags) error {
	if err := w.Signable(ctx); err != nil { // the cluster must support pod certificates
		return err
	}
	flags.node = w.Name
	b, err := a.bootstrap(ctx, &flags.bootstrapFlags)
	if err != nil {
		return err
	}
	addition, err := flags.addition(ctx, cluster, b)
	if err != nil {
		return err
	}
	plan, err := w.Plan(ctx, addition)
	if err != nil {
		return err
	}
	for _, note := range append(w.Notes(addition), plan.Notes...) {
		a.Progress("note: " + note)
	}
	if !flags.apply {
		return a.printMeshPlan(plan)
	}
	ctx, cancel := context.WithTimeout(ctx, flags.within)
	defer cancel()
	changed, err := w.Apply(ctx, plan, a.Progress)
	if err != nil {
		return err
	}
	id := identity.WorkloadID(b.TrustDomain, w.Namespace, w.Account()).String()
	if a.MachineReadable() {
		services := []string{}
		for _, offer := range plan.Offers {
			services = append(services, offer.Service)
		}
		return a.PrintData(map[string]any{"workload": w.String(), "changed": changed, "identity": id, "services": services})
	}
	if changed {
		fmt.Fprintf(a.Out, "%s is changed; its new pods are %s\n", w, id)
	} else {
		fmt.Fprintf(a.Out, "%s has all of it already; its pods are %s\n", w, id)
	}
	for _, offer := range plan.Offers {
		ports := ""
		if offer.Ports != "" { // empty means that all ports of the Service can require mTLS
			ports = "--port " + offer.Ports
		}
		fmt.Fprintf(a.Out, "%s offers mTLS here. Once its callers and all clusters have rolled out:\n  %s\n", offer.Service, install.Command(cluster, "mtls require "+offer.Service, ports))
	}
	return nil
}

// addition returns what to add to the pods for this kind of client.
func (f *meshFlags) addition(ctx context.Context, cluster *laptop.Cluster, b *bootstrap.Config) (*podpatch.Addition, error) {
	out := &podpatch.Addition{Files: map[string]string{}, GRPC: !f.envoy.enabled, Containers: f.containers, Image: f.image, Resources: f.resources}
	document := b.GRPC()
	switch {
	case f.envoy.enabled:
		proxy, admin, err := f.envoy.proxy(b.SVID)
		if err != nil {
			return nil, usage.Wrap(err)
		}
		out.Serve = proxy.Serve
		out.Metrics = proxy.Metrics.Listen
		for name, text := range b.EnvoySecrets() {
			out.Files[name] = string(text)
		}
		document = b.Envoy(proxy, admin)
		out.Image = cmp.Or(f.image, envoyImage)
		// By default Envoy starts one worker, with its own connections, for each core of the node.
		out.Args = append([]string{"-c", podpatch.BootstrapPath, "--concurrency", "2"}, envoyprocess.Flags()...)
	case f.needsRelay(): // gRPC for Java and Node cannot present a certificate to the xDS server, so a sidecar does
		document = b.GRPCByRelay(netip.MustParseAddrPort(defaultRelay))
		out.Args = []string{"xds", "relay", "--server", strings.Join(b.Addresses(), ",")}
		if out.Image == "" {
			replicas, err := cluster.Core.AppsV1().StatefulSets(cluster.Namespace).Get(ctx, "federator", metav1.GetOptions{})
			if err != nil {
				return nil, fmt.Errorf("find the image of the replicas, for the relay: %w; pass --image", err)
			}
			out.Image = replicas.Spec.Template.Spec.Containers[0].Image
		}
	}
	if f.language == "node" { // a Node server accepts mTLS only with this variable
		out.Env = []corev1.EnvVar{{Name: "GRPC_XDS_EXPERIMENTAL_RBAC", Value: "true"}}
	}
	text, err := json.MarshalIndent(document, "", "  ")
	out.Files[podpatch.BootstrapFile] = string(text) + "\n"
	return out, err
}

func (a *app) printMeshPlan(plan *podpatch.Plan) error {
	if a.MachineReadable() {
		return a.PrintData(podpatch.Object{"apiVersion": "v1", "kind": "List", "items": plan.Objects()})
	}
	fmt.Fprintf(a.Out, "# A ConfigMap and patches. Merge them into your manifests, or repeat with --apply, or pipe them to\n#   kubectl apply --server-side --field-manager %s -f -\n", podpatch.FieldManager)
	if len(plan.Patches) > 0 {
		fmt.Fprint(a.Out, "# The Service patches replace a targetPort, which needs --force-conflicts. Calls to the old pods fail\n# until those are replaced, unless you apply these patches after the rollout, as --apply does.\n")
	}
	for _, o := range plan.Objects() {
		text, err := yaml.Marshal(o)
		if err == nil {
			_, err = fmt.Fprintf(a.Out, "---\n%s", text)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *app) unmesh(ctx context.Context, w *podpatch.Workload) error {
	changed, err := w.Remove(ctx, a.Progress)
	switch {
	case err != nil:
		return err
	case a.MachineReadable():
		err = a.PrintData(map[string]any{"workload": w.String(), "changed": changed})
	case changed:
		_, err = fmt.Fprintf(a.Out, "%s is changed; its new pods have no identity\nThe old ones still need their ConfigMap, which stays, as do mTLS policies and the identities of exports.\n", w)
	default:
		_, err = fmt.Fprintf(a.Out, "%s has nothing that only \"mesh --apply\" put there\n", w)
	}
	return err
}
