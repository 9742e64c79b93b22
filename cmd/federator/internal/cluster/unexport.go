package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/install"
	"github.com/federator/federator/install/keeping"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/laptop"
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

The command refuses if the Service keeps its name, and has no ready pods of its own. It also
refuses if other clusters export the Service, and only this one has ready pods.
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
			err = errors.Join(err, keeping.CheckRemoval(ctx, cluster, o.namespace, name), a.checkOtherClusters(ctx, cluster, o.namespace, name))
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

// checkOtherClusters returns an error if the other clusters that export a service depend on the pods of this one. Only a replica knows
// their endpoints. If none answers, it only warns, because the command must stay usable to clean up after a broken installation.
func (a *app) checkOtherClusters(ctx context.Context, c *laptop.Cluster, namespace, name string) error {
	imported, err := c.MCS.MulticlusterV1beta1().ServiceImports(namespace).Get(ctx, name, metav1.GetOptions{})
	service := namespace + "/" + name
	switch {
	case apierrors.IsNotFound(err):
		return nil
	case err != nil:
		return fmt.Errorf("context %s: cannot tell whether other clusters depend on %s: %w; pass --force to go on anyway",
			c.Context, service, err)
	case len(imported.Status.Clusters) < 2:
		return nil
	}
	var here, elsewhere bool
	if err := a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) error {
		status, err := agent.Status(ctx, &pb.StatusRequest{})
		if err != nil {
			return err
		}
		listed, err := agent.Endpoints(ctx, &pb.EndpointsRequest{Service: service})
		for _, e := range listed.GetEndpoints() {
			if e.GetHealth() != catalog.Unhealthy.String() && e.GetHealth() != catalog.Draining.String() {
				here = here || e.GetCluster() == status.GetSelf().GetCluster()
				elsewhere = elsewhere || e.GetCluster() != status.GetSelf().GetCluster()
			}
		}
		return err
	}); err != nil {
		a.Progress("warning: no replica says whether other clusters depend on the pods of " + service + " in " + c.Context)
		return nil
	}
	if here && !elsewhere {
		return fmt.Errorf("context %s: %s would stop working in the other clusters, because only this one has ready pods; "+
			"give it ready pods there first, or pass --force", c.Context, service)
	}
	return nil
}
