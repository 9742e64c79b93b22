package cluster

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/deploy"
	"github.com/federator/federator/internal/version"
)

func (a *app) manifestsCmd() *cobra.Command {
	var v deploy.Values
	cmd := &cobra.Command{
		Use: "manifests", Short: "Print the Kubernetes manifests for a cluster", Args: usage.Args(cobra.NoArgs),
		Long: `Print the manifests that install federator in a Kubernetes cluster. They contain no
secrets. The directory deploy/clusters has the same objects for kustomize.`,
		Example: `  federator recovery-key recovery.key
  federator manifests --region us-west --cluster west-1 --trust-domain acme.example --recovery-recipient age1... \
    --create-before TOMORROW | kubectl apply -f -`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("expose") {
				v.Expose = "" // the default depends on the network
			}
			text, err := deploy.Render(v)
			if err == nil {
				err = validateNewTrustDomain(v.TrustDomain, v.RecoveryRecipient)
			}
			if err != nil {
				return usage.Wrap(err)
			}
			_, err = a.Out.Write(text)
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&v.Region, "region", "", "the region, such as us-west")
	f.StringVar(&v.Cluster, "cluster", "", "the cluster's name, one or two DNS labels")
	f.StringVar(&v.Namespace, "namespace", "federator-system", "the namespace to install into")
	f.BoolVar(&v.ServiceMonitor, "service-monitor", false, "also create a ServiceMonitor for the Prometheus operator")
	f.StringVar(&v.Network, "network", "", networkUsage)
	podFlags(f, &v)
	usage.DescribeDefaults(f, map[string]string{"expose": "pod, or shared-loadbalancer with --network"})
	f.StringVar(&v.TrustDomain, "trust-domain", "", "have the first pod create this trust domain; requires --recovery-recipient and --create-before")
	f.StringVar(&v.CreateBefore, "create-before", "", "the date, such as tomorrow's, or the time from which --trust-domain is ignored")
	f.StringVar(&v.RecoveryRecipient, "recovery-recipient", "", "the public key that \"federator recovery-key\" printed")
	usage.Required(cmd, "region", "cluster")
	return cmd
}

// podFlags registers the flags that configure the pods of the replicas, the gateways, the nodes, the sidecars and ingress.
func podFlags(f *pflag.FlagSet, v *deploy.Values) {
	gatewayFlags(f, v)
	sidecarFlags(f, &v.Sidecars)
	f.BoolVar(&v.NodeDaemon, "node-daemon", false, "run a privileged DaemonSet that sees, moves and rescues the connections of pods")
	ingressFlags(f, &v.Ingress)
	egressFlags(f, &v.Egress)
	f.BoolVar(&v.OpenShift, "openshift", false, "omit the pods' fixed user and group IDs, which OpenShift refuses")
	f.IntVar(&v.Replicas, "replicas", 3, "the number of replicas, 1 to 9")
	f.StringVar(&v.Image, "image", version.Image(), "the container image")
	f.StringVar(&v.StorageClass, "storage-class", "", "the storage class of the replicas' volumes (default: the cluster's default class)")
	f.BoolVar(&v.Ephemeral, "ephemeral", false, "use no persistent volumes, for tests; the region is lost if all its pods are deleted")
	f.StringVar(&v.Expose, "expose", "pod", "how other clusters reach the replicas: pod (pod IP), hostport (node IP), "+
		"loadbalancer (two for each replica) or shared-loadbalancer (one for all); does not affect workloads")
}
