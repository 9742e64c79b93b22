package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/install"
)

func (a *app) unlinkCmd() *cobra.Command {
	unlink := &install.Unlink{Now: time.Now, Progress: a.Progress}
	var from string
	var yes, dryRun bool
	cmd := &cobra.Command{
		Annotations: map[string]string{usage.ContextAlternative: "region cluster"},
		Use:         "unlink (--context CLUSTER | --region REGION | --cluster NAME) --from CLUSTER",
		Short:       "Remove a Kubernetes cluster from its federation", Args: usage.Args(cobra.NoArgs),
		Long: `Permanently remove a cluster's region from the federation. The command moves clients to
other regions, stops the cluster's replicas, and removes the region through a cluster that
stays (--from). It first shows its plan and the services that run only in that region.
It is safe to run again.

The volumes are kept, but the region can return only by joining again. With --uninstall,
federator is also deleted from the cluster, including its volumes and the CoreDNS
forwarding rule. The CustomResourceDefinitions are kept.

If --from is another cluster of the same region, the region stays. The cluster's traffic,
votes and leadership move to the region's other clusters before its replicas stop.

If the cluster is deleted or unreachable, pass --region instead of --context, or --cluster
if its region has other clusters.`,
		Example: `  federator unlink --context eu-central --from us-west
  federator unlink --region eu-central --from us-west
  federator unlink --cluster west-1 --from west-2`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if len(a.Connection.Contexts) > 0 {
				if unlink.Cluster, err = kubecontext.Cluster(&a.Connection); err != nil {
					return err
				}
			}
			if unlink.From, err = kubecontext.Open(&a.Connection, from); err != nil {
				return err
			}
			return a.unlink(cmd.Context(), unlink, yes, dryRun)
		},
	}
	f := cmd.Flags()
	f.StringVar(&from, "from", "", "the context of a cluster that stays in the federation")
	f.StringVar(&unlink.Region, "region", "", "the region to remove, if its cluster is deleted or unreachable")
	f.StringVar(&unlink.ClusterName, "cluster", "", "the cluster to remove from the region of --from, if it is deleted or unreachable")
	f.BoolVar(&unlink.Uninstall, "uninstall", false, "also uninstall federator from the cluster, including its volumes")
	f.BoolVar(&unlink.Force, "force", false, "skip draining, and remove the region even if its replicas still answer")
	f.DurationVar(&unlink.Drain, "drain", 30*time.Second, "how long to wait for clients to move elsewhere")
	f.DurationVar(&unlink.Within, "within", 10*time.Minute, "time limit for the whole command")
	f.BoolVar(&yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&dryRun, "dry-run", false, "show the plan without changing anything")
	usage.Before(cmd, func() error {
		switch {
		case unlink.ClusterName != "" && (len(a.Connection.Contexts) > 0 || unlink.Region != ""):
			return errors.New("--cluster replaces --context and --region; pass only one of them; see federator unlink --help")
		case len(a.Connection.Contexts) == 0 && unlink.Region == "" && unlink.ClusterName == "":
			return errors.New("--context is missing: the cluster that leaves; " +
				"if that cluster is unreachable, pass --region or --cluster instead; see federator unlink --help")
		case from == "":
			return errors.New("--from is missing: the context of a cluster that stays in the federation; " +
				"to remove the last cluster, run federator uninstall --context CLUSTER; see federator unlink --help")
		case unlink.Uninstall && len(a.Connection.Contexts) == 0:
			return errors.New("--uninstall needs --context: the cluster to uninstall from; see federator unlink --help")
		}
		return nil
	})
	return cmd
}

func (a *app) unlink(ctx context.Context, task *install.Unlink, yes, dryRun bool) error {
	problems, steps, err := task.Plan(ctx)
	if err != nil {
		return err
	}
	if err := a.reportBlockers(problems); err != nil {
		return err
	}
	leaving := cmp.Or(task.Region, task.ClusterName)
	if task.Cluster != nil {
		leaving = task.Cluster.Context
	}
	if len(steps) == 0 {
		return a.PrintResult(plannedSteps(leaving, steps), fmt.Sprintf("%s is not in the federation of %s; nothing to do", leaving, task.From.Context))
	}
	a.printSteps(steps, dryRun)
	if dryRun {
		return a.PrintResult(plannedSteps(leaving, steps), "")
	}
	if err := a.Confirm(yes, "Continue?"); err != nil {
		return err
	}
	if err := task.Run(ctx); err != nil {
		return err
	}
	return a.PrintResult(planResult{Context: leaving, Steps: steps, Done: true}, leaving+" was removed from the federation")
}
