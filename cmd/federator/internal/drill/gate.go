package drill

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) drillGateCmd() *cobra.Command {
	cmd := usage.Parent("gate", "Manage gates, which block drills until an operator opens them")
	cmd.Long = `A gate lets the owners of a service approve drills. If a policy lists a gate under
safety.gates, drills of that service run only while the gate is open. Only the gate's
operators can open it, and they must connect with their operator certificate.

To create a gate, write a DrillGate and run "federator apply -f FILE".`
	cmd.AddCommand(a.gateOpenCmd(), a.gateCloseCmd(), a.gateListCmd())
	return cmd
}

func (a *app) gateOpenCmd() *cobra.Command {
	var duration time.Duration
	cmd := a.Ask("open NAME --for DURATION", "Open a gate for a limited time, as one of its operators", cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			r, err := agent.OpenGate(ctx, &pb.OpenGateRequest{Name: args[0], Duration: durationpb.New(duration)})
			return r, output.Line("gate %s is open until %s", r.GetName(), output.Time(r.GetOpenUntil())), err
		})
	cmd.Flags().DurationVar(&duration, "for", 0, "how long the gate stays open, 1s to 24h")
	usage.Required(cmd, "for")
	return cmd
}

func (a *app) gateCloseCmd() *cobra.Command {
	return a.Ask("close NAME", "Close a gate, and abort the drills that require it", cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			r, err := agent.CloseGate(ctx, &pb.CloseGateRequest{Name: args[0]})
			return r, output.Line("gate %s is closed", r.GetName()), err
		})
}

func (a *app) gateListCmd() *cobra.Command {
	return cli.List(a.App, "list", "List the gates, including missing ones that policies require", cobra.NoArgs, pb.OperatorClient.ListGates,
		func([]string) *pb.ListGatesRequest { return &pb.ListGatesRequest{Page: &pb.Page{}} },
		func(p *output.Printer, r *pb.ListGatesResponse) {
			p.Heading("GATE", "STATE", "UNTIL", "OPENED BY", "MAY BE OPENED BY", "POLICIES")
			for _, g := range r.GetGates() {
				p.Row(g.GetName(), gateState(g), output.Time(g.GetOpenUntil()), g.GetOpenedBy(),
					output.Remark(strings.Join(g.GetOperators(), ", ")), output.Remark(strings.Join(g.GetPolicies(), ", ")))
			}
		})
}

func gateState(g *pb.GateInfo) string {
	switch {
	case g.GetMissing():
		return "MISSING"
	case g.GetOpen():
		return "open"
	}
	return "closed"
}
