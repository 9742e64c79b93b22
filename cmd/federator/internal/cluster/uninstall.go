package cluster

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/install"
)

func (a *app) uninstallCmd() *cobra.Command {
	unlink := &install.Unlink{Uninstall: true, Now: time.Now, Progress: a.Progress} // holds the flags; runs only with --from
	var from string
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:   "uninstall --context CLUSTER [--from CLUSTER]",
		Short: "Delete federator and its data from a Kubernetes cluster", Args: usage.Args(cobra.NoArgs),
		Long: `Delete federator from a Kubernetes cluster: its namespace, its disks, its imports and its
CoreDNS forwarding rule. The CustomResourceDefinitions stay. The command shows its plan
and asks for confirmation. It is safe to repeat.

If the cluster is linked to others, pass --from with a cluster that stays. The region is
then drained and removed from the federation first. If --from is another cluster of the
same region, the region stays, and its traffic, votes and leadership move there.
Uninstalling the last cluster deletes the trust domain's CA permanently.`,
		Example: `  federator uninstall --context eu-central --from us-west
  federator uninstall --context west-1 --from west-2
  federator uninstall --context us-west`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if unlink.Cluster, err = kubecontext.Cluster(&a.Connection); err != nil {
				return err
			}
			if from == "" {
				task := &install.Uninstall{Cluster: unlink.Cluster, Force: unlink.Force, Within: unlink.Within, Progress: a.Progress}
				return a.uninstall(cmd.Context(), task, yes, dryRun)
			}
			if unlink.From, err = kubecontext.Open(&a.Connection, from); err != nil {
				return err
			}
			return a.unlink(cmd.Context(), unlink, yes, dryRun)
		},
	}
	f := cmd.Flags()
	f.StringVar(&from, "from", "", "context of a cluster that stays in the federation; required if there is one")
	f.BoolVar(&unlink.Force, "force", false, "with --from, skip the drain; without it, uninstall even if no replica answers")
	f.DurationVar(&unlink.Drain, "drain", 30*time.Second, "with --from, how long clients get to move elsewhere")
	f.DurationVar(&unlink.Within, "within", 10*time.Minute, "time limit for the whole command")
	f.BoolVar(&yes, "yes", false, "do not ask for confirmation")
	f.BoolVar(&dryRun, "dry-run", false, "show the plan and change nothing")
	a.RequireContext(cmd, "the cluster to uninstall from")
	return cmd
}

// uninstall shows the plan for a cluster that is not linked, asks for confirmation, and runs it.
func (a *app) uninstall(ctx context.Context, task *install.Uninstall, yes, dryRun bool) error {
	problems, steps, err := task.Plan(ctx)
	if err == nil {
		err = a.reportBlockers(problems)
	}
	if err != nil {
		return err
	}
	name := task.Cluster.Context
	if len(steps) == 0 {
		return a.PrintResult(plannedSteps(name, steps), "federator is not installed in "+name)
	}
	a.printSteps(steps, dryRun)
	if dryRun {
		return a.PrintResult(plannedSteps(name, steps), "")
	}
	if err := a.Confirm(yes, "The data on those disks, including any CA keys, is lost permanently. Continue?"); err != nil {
		return err
	}
	if err := task.Run(ctx); err != nil {
		return err
	}
	return a.PrintResult(planResult{Context: name, Steps: steps, Done: true}, "uninstalled from "+name)
}
