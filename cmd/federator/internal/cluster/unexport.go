package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/install"
	"github.com/federator/federator/install/keeping"
)

func (a *app) unexportCmd() *cobra.Command {
	var o exportOptions
	cmd := &cobra.Command{
		Use:   "unexport SERVICE -n NAMESPACE --context CLUSTER",
		Short: "Stop exporting a Kubernetes Service",
		Args: usage.Args(cobra.MatchAll(cobra.MaximumNArgs(1), func(_ *cobra.Command, args []string) error {
			return o.validateSelection(args)
		})),
		Long: `Delete the ServiceExport of a Service. The Service itself stays. This is the same as "export --delete".

The command refuses if the Service keeps its name, and has no ready pods of its own.
With --all or --selector, it lists the Services and asks for confirmation.`,
		Example: `  federator unexport checkout -n shop --context us-west
  federator unexport --all --except checkout -n shop --context us-west`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), o.within)
			defer cancel()
			return a.unexport(ctx, &o, args)
		},
	}
	cmd.Flags().StringVarP(&o.namespace, "namespace", "n", "", "namespace of the Service")
	o.addSelection(cmd.Flags(), "stop exporting every Service of the namespace")
	cmd.Flags().BoolVar(&o.yes, "yes", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&o.force, "force", false, "go on even if the Service's name stops working")
	cmd.Flags().DurationVar(&o.within, "within", time.Minute, "time limit for the whole command")
	usage.Required(cmd, "namespace")
	a.RequireContext(cmd, "the cluster that the Service is in")
	return cmd
}

func (a *app) unexport(ctx context.Context, o *exportOptions, names []string) error {
	cluster, err := kubecontext.Cluster(&a.Connection)
	if err != nil {
		return err
	}
	if o.all {
		names, err = o.selection().Exported(ctx, cluster)
	}
	for _, name := range names {
		if !o.force {
			err = errors.Join(err, keeping.CheckRemoval(ctx, cluster, o.namespace, name))
		}
	}
	if err == nil && o.all && len(names) > 0 {
		err = a.Confirm(o.yes, fmt.Sprintf("Stop exporting %s from %s?", strings.Join(names, ", "), cluster.Context))
	}
	if err != nil {
		return err
	}
	results, lines := []map[string]any{}, []string{}
	for _, name := range names {
		wasExported, err := install.Unexport(ctx, cluster, o.namespace, name, a.Progress)
		if err != nil {
			return err
		}
		service := o.namespace + "/" + name
		results = append(results, map[string]any{"service": service, "context": cluster.Context, "removed": wasExported})
		if wasExported {
			lines = append(lines, service+" is no longer exported from "+cluster.Context)
		} else {
			lines = append(lines, service+" was not exported from "+cluster.Context)
		}
	}
	if !o.all {
		return a.PrintResult(results[0], lines[0])
	}
	return a.PrintResult(map[string]any{"exports": results}, cmp.Or(strings.Join(lines, "\n"), "no such Service is exported from "+cluster.Context))
}
