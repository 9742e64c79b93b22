package drill

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) drillListCmd() *cobra.Command {
	return cli.List(a.App, "list", "List the stored drills, newest first", cobra.NoArgs, pb.OperatorClient.ListDrills,
		func([]string) *pb.ListDrillsRequest { return &pb.ListDrillsRequest{Page: &pb.Page{}} },
		func(p *output.Printer, r *pb.ListDrillsResponse) { ShowDrills(p, r.GetDrills()) })
}

// ShowDrills prints a table of drills.
func ShowDrills(p *output.Printer, drills []*pb.DrillInfo) {
	p.Heading("DRILL", "KIND", "SCOPE", "STATE", "PHASE", "ELAPSED", "REMAINING", "STARTED", "BY", "VERDICT", "OUTCOME")
	for _, d := range drills {
		by := d.GetActor()
		if d.GetSchedule() != "" {
			by = "schedule " + d.GetSchedule()
		}
		outcome := d.GetOutcome()
		if outcome != "" {
			outcome = outcomeText(d)
		}
		p.Row(d.GetId(), d.GetKind(), d.GetScope(), d.GetState(), d.GetPhase(),
			output.Rounded(d.GetElapsed()), output.Rounded(d.GetRemaining()), output.Time(d.GetCreated()), by,
			d.GetVerdict(), output.Remark(outcome))
	}
}

func (a *app) drillStatusCmd() *cobra.Command {
	return a.Ask("status [ID]", "Show a drill's progress and its state in each region", cobra.MaximumNArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			r, err := agent.GetDrill(ctx, &pb.GetDrillRequest{Id: usage.OptionalArg(args)})
			return r, func(p *output.Printer) { showDrill(p, r) }, err
		})
}

func showDrill(p *output.Printer, d *pb.DrillInfo) {
	p.Line("drill\t%s, %s of %s", d.GetId(), kindNoun(d.GetKind()), d.GetScope())
	by := d.GetActor()
	if d.GetSchedule() != "" {
		by = "schedule " + d.GetSchedule()
	}
	if d.GetForced() {
		by += ", FORCED although its plan was unsafe"
	}
	p.Line("by\t%s, coordinated by %s", by, d.GetRegion())
	if d.GetReason() != "" {
		p.Line("reason\t%s", d.GetReason())
	}
	p.Line("shape\tramp %s, hold %s, return %s, objective %s", output.Rounded(d.GetRamp()), output.Rounded(d.GetHold()),
		output.Rounded(d.GetReturn()), cmp.Or(output.Rounded(d.GetObjective()), "none"))
	if d.GetOutcome() != "" {
		p.Line("ended\t%s", outcomeText(d))
		p.Line("verdict\t%s; for details: federator drill report %s", cmp.Or(d.GetVerdict(), "unknown"), d.GetId())
	} else {
		effect := fmt.Sprintf("%d %% of traffic moved away", d.GetSharePercent())
		if d.GetKind() == string(catalog.DrillFault) {
			effect = d.GetDetail()
		}
		p.Line("state\t%s, phase %s, %s", d.GetState(), d.GetPhase(), effect)
		p.Line("time\t%s elapsed, %s remaining", output.Rounded(d.GetElapsed()), output.Rounded(d.GetRemaining()))
	}
	if d.GetIgnored() != "" {
		p.Line("ignored\t%s", d.GetIgnored())
	}
	p.Gap()
	p.Row("REGION", "VOTE", "LAST PHASE", "SINCE", "EXTENDED", "NOTE")
	for _, b := range d.GetBallots() {
		phase, since := "", ""
		if acks := b.GetAcks(); len(acks) > 0 {
			phase, since = acks[len(acks)-1].GetPhase(), output.Time(acks[len(acks)-1].GetAt())
		}
		p.Row(b.GetRegion(), b.GetVote(), phase, since, output.Rounded(b.GetExtended()), output.Remark(cmp.Or(b.GetEnd(), b.GetReason())))
	}
}

// fetchReport returns a drill's report in the output format. Agents do not render YAML, so it is converted from JSON here.
func (a *app) fetchReport(ctx context.Context, agent pb.OperatorClient, id string) (*pb.ReportDrillResponse, error) {
	if a.Format != output.YAML {
		return agent.ReportDrill(ctx, &pb.ReportDrillRequest{Id: id, Format: a.Format})
	}
	r, err := agent.ReportDrill(ctx, &pb.ReportDrillRequest{Id: id, Format: output.JSON})
	if err == nil {
		r.Report, err = output.Encode(json.RawMessage(r.GetReport()), output.YAML)
	}
	return r, err
}

func (a *app) drillReportCmd() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use: "report [ID]", Short: "Print the report of a drill, by default the newest", Args: usage.Args(cobra.MaximumNArgs(1)),
		Long:        `Print the report of a drill, by default the newest. The exit code is 3 unless its verdict is "passed".`,
		Example:     "  federator drill report -o html --file report.html",
		Annotations: map[string]string{usage.Formats: "text json yaml html"},
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) error {
				r, err := a.fetchReport(ctx, agent, usage.OptionalArg(args))
				if err != nil {
					return err
				}
				if err := a.writeReport(r, file); err != nil {
					return err
				}
				if r.GetVerdict() != string(drill.Passed) {
					return cli.ErrProblems
				}
				return nil
			})
		},
	}
	cmd.Flags().StringVar(&file, "file", "", "write the report to this file instead of standard output")
	return cmd
}

func (a *app) writeReport(r *pb.ReportDrillResponse, file string) error {
	if file == "" || file == "-" {
		_, err := output.SafeWriter(a.Out).Write(r.GetReport())
		return err
	}
	if err := os.WriteFile(file, r.GetReport(), 0o600); err != nil {
		return fmt.Errorf("cannot write the report: %w; choose another path with --file", err)
	}
	fmt.Fprintf(a.Err, "the report of drill %s (%s) is in %s\n", r.GetId(), r.GetVerdict(), file)
	return nil
}
