package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/kube/link"
)

func (a *app) exportCmd() *cobra.Command {
	var namespace string
	var remove bool
	var within time.Duration
	cmd := &cobra.Command{
		Use:   "export SERVICE -n NAMESPACE --context CLUSTER",
		Short: "Export a Kubernetes Service to the federation", Args: usage.Args(cobra.ExactArgs(1)),
		Long: `Create a ServiceExport for a Service, and wait until the export is accepted.

The command reports why an export is not accepted: for example, the Service does not
exist, or an export rule denies it. It also reports conflicts with exports from other
clusters. You can create and delete the ServiceExport with kubectl instead.`,
		Example: `  federator export checkout -n shop --context us-west`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), within)
			defer cancel()
			if remove {
				return a.unexport(ctx, namespace, args[0])
			}
			return a.export(ctx, namespace, args[0])
		},
	}
	f := cmd.Flags()
	f.StringVarP(&namespace, "namespace", "n", "", "the Service's namespace")
	f.BoolVar(&remove, "remove", false, "stop exporting the Service") // aliases.go also offers it as --delete
	f.DurationVar(&within, "within", time.Minute, "how long to wait for the export's status")
	usage.Required(cmd, "namespace")
	a.RequireContext(cmd, "the cluster that the Service is in")
	return cmd
}

func (a *app) export(ctx context.Context, namespace, name string) error {
	cluster, err := kubecontext.Cluster(&a.Connection)
	if err != nil {
		return err
	}
	exported, err := link.Export(ctx, cluster, link.ZoneOf(ctx, cluster), namespace, name, a.Progress)
	if err != nil {
		return err
	}
	if a.MachineReadable() {
		return a.PrintData(exported)
	}
	fmt.Fprintf(a.Out, "%s is exported from %s, and is available as %s in every cluster\n", exported.Service, exported.Context, exported.Name)
	for _, n := range exported.Notes {
		fmt.Fprintln(a.Out, "note: "+n)
	}
	return nil
}

func (a *app) unexportCmd() *cobra.Command {
	var namespace string
	var within time.Duration
	cmd := &cobra.Command{
		Use:   "unexport SERVICE -n NAMESPACE --context CLUSTER",
		Short: "Stop exporting a Kubernetes Service", Args: usage.Args(cobra.ExactArgs(1)),
		Long:    `Delete the ServiceExport of a Service. The Service itself stays. This is the same as "export --delete".`,
		Example: `  federator unexport checkout -n shop --context us-west`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), within)
			defer cancel()
			return a.unexport(ctx, namespace, args[0])
		},
	}
	cmd.Flags().StringVarP(&namespace, "namespace", "n", "", "namespace of the Service")
	cmd.Flags().DurationVar(&within, "within", time.Minute, "time limit for the whole command")
	usage.Required(cmd, "namespace")
	a.RequireContext(cmd, "the cluster that the Service is in")
	return cmd
}

func (a *app) unexport(ctx context.Context, namespace, name string) error {
	cluster, err := kubecontext.Cluster(&a.Connection)
	if err != nil {
		return err
	}
	wasExported, err := link.Unexport(ctx, cluster, namespace, name, a.Progress)
	if err != nil {
		return err
	}
	service := namespace + "/" + name
	result := map[string]any{"service": service, "context": cluster.Context, "removed": wasExported}
	if !wasExported {
		return a.PrintResult(result, service+" was not exported from "+cluster.Context)
	}
	return a.PrintResult(result, service+" is no longer exported from "+cluster.Context)
}
