package drill

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) drillScheduleCmd() *cobra.Command {
	cmd := usage.Parent("schedule", "List and run scheduled drills")
	cmd.Long = `List and run scheduled drills. To create a schedule, write a DrillSchedule and run
"federator apply -f FILE".`
	cmd.AddCommand(a.scheduleListCmd(), a.scheduleRunCmd())
	return cmd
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
				p.Row(s.GetName(), s.GetScope(), s.GetRegion(), next, s.GetLastDrill(), drill.OutcomeText(catalog.DrillOutcome(s.GetLastOutcome())))
			}
		})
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
			return a.reportStart(cmd.Context(), started, wait)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "start even if the plan is unsafe; recorded in the audit trail")
	cmd.Flags().BoolVar(&wait, "wait", false, "show progress until the drill ends")
	return cmd
}
