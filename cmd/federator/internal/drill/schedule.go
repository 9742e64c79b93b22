package drill

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/failover/drill/schedulefile"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
)

func (a *app) drillScheduleCmd() *cobra.Command {
	cmd := usage.Parent("schedule", "Manage scheduled drills")
	cmd.AddCommand(a.scheduleApplyCmd(), a.scheduleCheckCmd(), a.scheduleListCmd(), a.scheduleGetCmd(), a.scheduleRunCmd(), a.scheduleDeleteCmd())
	return cmd
}

func (a *app) scheduleApplyCmd() *cobra.Command {
	var path string
	var dryRun bool
	cmd := &cobra.Command{
		Use: "apply FILE", Short: "Create or update the schedules in a file",
		Example: `  federator drill schedule apply -f - <<END
  kind: DrillSchedule
  name: tuesdays
  spec:
    days: [tue]
    at: ["10:00"]            # UTC
    kind: evacuate
    scope: {region: us-west}
    shape: {ramp: 2m, hold: 10m, return: 2m}
    objective: 5s
  END`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			schedules, err := cli.ReadDocuments(a.App, path, schedulefile.Parse)
			if err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) error {
				return a.applySchedules(ctx, agent, schedules, dryRun)
			})
		},
	}
	usage.FromFile(cmd, &path)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the changes without applying them")
	return cmd
}

// applySchedules writes schedules in order, stops at the first error, and prints the result of each that was written.
func (a *app) applySchedules(ctx context.Context, agent pb.OperatorClient, schedules []schedulefile.Named, dryRun bool) error {
	var done []cli.Applied
	var failed error
	for _, s := range schedules {
		spec, err := json.Marshal(s.Spec)
		if err != nil {
			return err
		}
		r, err := agent.ApplySchedule(ctx, &pb.ApplyScheduleRequest{Name: s.Name, Spec: spec, DryRun: dryRun})
		if err != nil {
			failed = fmt.Errorf("schedule %s: %w", s.Name, a.Connection.Explain(err))
			break
		}
		done = append(done, cli.Applied{Name: s.Name, Action: r.GetAction(), Warnings: r.GetWarnings()})
	}
	return cmp.Or(a.PrintApplied("schedule", "schedules", done), failed)
}

func (a *app) scheduleListCmd() *cobra.Command {
	return cli.List(a.App, "list", "List the schedules with their next start and last outcome", cobra.NoArgs, pb.OperatorClient.ListSchedules,
		func([]string) *pb.ListSchedulesRequest { return &pb.ListSchedulesRequest{Page: &pb.Page{}} },
		func(p *output.Printer, r *pb.ListSchedulesResponse) {
			p.Heading("SCHEDULE", "SCOPE", "COORDINATED BY", "NEXT", "LAST DRILL", "OUTCOME")
			for _, s := range r.GetSchedules() {
				next := output.Time(s.GetNext())
				if s.GetSuspended() {
					next = "suspended"
				}
				p.Row(s.GetName(), s.GetScope(), s.GetRegion(), next, s.GetLastDrill(), s.GetLastOutcome())
			}
		})
}

func (a *app) scheduleGetCmd() *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Print a schedule in the format that apply accepts", Args: usage.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) error {
				r, err := agent.ListSchedules(ctx, &pb.ListSchedulesRequest{})
				if err != nil {
					return err
				}
				for _, s := range r.GetSchedules() {
					if s.GetName() == args[0] {
						return a.printSchedule(s.GetName(), s.GetSpec())
					}
				}
				return fmt.Errorf("schedule %s does not exist; see federator drill schedule list", args[0])
			})
		},
	}
}

// printSchedule prints a schedule as a file that apply accepts, with scope.service as NAMESPACE/NAME. In JSON, that field stays
// an object, because earlier releases printed it so.
func (a *app) printSchedule(name string, spec []byte) (err error) {
	if a.Format != output.JSON {
		schedule := kinds.Object{Kind: builtin.Kinds().Named(kinds.KindDrillSchedule), Name: name, Spec: spec}
		if spec, err = schedule.FileSpec(); err != nil {
			return err
		}
	}
	return a.PrintDocument(kinds.KindDrillSchedule, name, spec)
}

func (a *app) scheduleRunCmd() *cobra.Command {
	var force, wait bool
	cmd := &cobra.Command{
		Use: "run NAME", Short: "Start a schedule's drill now", Args: usage.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			var started *pb.DrillInfo
			if err := a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) (err error) {
				started, err = agent.RunSchedule(ctx, &pb.RunScheduleRequest{Name: args[0], Force: force})
				return err
			}); err != nil {
				return err
			}
			return a.reportStart(cmd.Context(), started, wait, false)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "start even if the plan is unsafe; recorded in the audit trail")
	cmd.Flags().BoolVar(&wait, "wait", false, "show progress until the drill ends")
	return cmd
}

func (a *app) scheduleDeleteCmd() *cobra.Command {
	return a.Ask("delete NAME", "Delete a schedule; its running drill continues", cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			r, err := agent.DeleteSchedule(ctx, &pb.DeleteScheduleRequest{Name: args[0]})
			return r, output.Line("schedule %s is deleted", args[0]), err
		})
}

func (a *app) scheduleCheckCmd() *cobra.Command {
	return a.CheckFileCmd("schedules", cli.Documents(schedulefile.Parse, "schedules"))
}
