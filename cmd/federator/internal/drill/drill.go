package drill

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) drillCmd() *cobra.Command {
	cmd := usage.Parent("drill", "Rehearse a failover safely")
	cmd.Long = `A drill moves traffic away from a region, a zone, a cluster or one service for a limited
time, so that you can test failover. A majority of regions must approve it. It ends
automatically, and is aborted if a real failure violates a safety rule. A drill can also
delay or fail the requests to one service, so that you can test its callers.

In an emergency, use "federator evacuate" instead.`
	cmd.AddCommand(a.drillPlanCmd(), a.drillStartCmd(), a.drillStopCmd(), a.drillExtendCmd(), a.drillListCmd(),
		a.drillStatusCmd(), a.drillReportCmd(), a.drillGateCmd(), a.drillScheduleCmd())
	return cmd
}

// scopeFlags select the kind and the scope of a drill.
type scopeFlags struct {
	evacuate, isolate, fault, cluster, service string
	effects                                    faultFlags
}

func (f *scopeFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.evacuate, "evacuate", "", "the REGION or REGION/ZONE to move traffic away from")
	cmd.Flags().StringVar(&f.isolate, "isolate", "", "the REGION to cut off from the other regions; replaces --evacuate")
	cmd.Flags().StringVar(&f.fault, "fault", "", "the REGION whose xDS clients get delays or errors from --service; replaces --evacuate")
	f.effects.add(cmd)
	cmd.Flags().StringVar(&f.cluster, "cluster", "", "limit the drill to this cluster of the region")
	cmd.Flags().StringVar(&f.service, "service", "", "limit the drill to this service, as NAMESPACE/NAME")
	usage.Before(cmd, f.check)
}

func (f *scopeFlags) check() error {
	scopes := slices.DeleteFunc([]string{f.evacuate, f.isolate, f.fault}, func(s string) bool { return s == "" })
	if len(scopes) != 1 {
		return errors.New("the drill needs exactly one scope: pass either --evacuate REGION[/ZONE] or --isolate REGION or --fault REGION")
	}
	if f.fault == "" && f.effects.anySet() {
		return errors.New("--delay, --abort and --percent require --fault REGION")
	}
	if f.fault != "" && (f.service == "" || f.cluster != "" || strings.Contains(f.fault, "/")) {
		return errors.New("--fault applies to the clients of one service in a whole region; pass --service NAMESPACE/NAME, and no zone or --cluster")
	}
	if f.isolate != "" && (f.cluster != "" || f.service != "") {
		return errors.New("--isolate applies to a whole region; remove --cluster and --service")
	}
	_, err := f.drill()
	return err
}

// drill returns a drill with the selected kind and scope. check validates the combination of flags.
func (f *scopeFlags) drill() (catalog.Drill, error) {
	d := catalog.Drill{Kind: catalog.DrillEvacuate, Scope: catalog.Scope{Cluster: f.cluster}}
	where := f.evacuate
	if f.isolate != "" {
		d.Kind = catalog.DrillIsolate
		where = f.isolate
	}
	if f.fault != "" {
		fault, err := f.effects.parse()
		if err != nil {
			return d, err
		}
		d.Kind, d.Fault = catalog.DrillFault, fault
		where = f.fault
	}
	at, err := catalog.ParseLocality(where)
	if err != nil {
		return d, err
	}
	d.Scope.Region, d.Scope.Zone = at.Region, at.Zone
	if f.service != "" {
		if d.Scope.Service, err = catalog.ParseServiceName(f.service); err != nil {
			return d, err
		}
	}
	return d, d.Scope.Validate()
}

func (a *app) drillPlanCmd() *cobra.Command {
	var f startFlags
	var probing probe
	cmd := &cobra.Command{
		Use: "plan --evacuate REGION[/ZONE]", Short: "Show where traffic would go and what would break",
		Args: usage.Args(cobra.NoArgs),
		Long: "Show where traffic would go during a drill, and what would break. Nothing is changed.\n" +
			"It accepts the flags of \"drill start\", except --wait. The exit code is 3 unless the plan has passed.",
		Example: "  federator drill plan --evacuate us-west\n  federator drill plan --evacuate us-west/a --service shop/checkout",
		RunE: func(cmd *cobra.Command, _ []string) error {
			spec, err := f.spec(cmd)
			if err != nil {
				return usage.Wrap(err)
			}
			if err := probing.run(cmd.Context(), a, f.service); err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) error {
				r, err := agent.PlanDrill(ctx, &pb.PlanDrillRequest{Spec: spec})
				if err == nil {
					err = probing.amendResponse(r)
				}
				if err != nil {
					return err
				}
				a.AmendPlan(ctx, &a.Connection, r)
				return a.showPlan(r)
			})
		},
	}
	f.add(cmd)
	probing.add(cmd)
	return cmd
}

// showPlan prints a plan and returns [cli.ErrProblems] unless it is known to be safe.
func (a *app) showPlan(r *pb.PlanDrillResponse) (err error) {
	var plan drill.Plan
	if err := json.Unmarshal(r.GetPlan(), &plan); err != nil {
		return fmt.Errorf("cannot decode the agent's plan: %w; the agent may run another version, see \"federator version --agent\"", err)
	}
	if a.MachineReadable() {
		err = a.PrintData(json.RawMessage(r.GetPlan()))
	} else {
		err = a.Print(r, func(p *output.Printer) { printPlan(p, &plan) })
	}
	if err == nil && (len(r.GetUnsafe()) > 0 || plan.Verdict != drill.PlanSafe) {
		return cli.ErrProblems
	}
	return err
}

func printPlan(p *output.Printer, plan *drill.Plan) {
	if plan.Kind == catalog.DrillFault {
		p.Line("fault injection in %s: %s", plan.Scope, plan.Fault)
	} else {
		printLoads(p, plan, "drilled")
	}
	p.Gap()
	printFindings(p, plan)
}

// printLoads prints where the traffic would go. verb labels the scope that loses it: "drilled" or "evacuated".
func printLoads(p *output.Printer, plan *drill.Plan, verb string) {
	p.Line("%s of %s: %d of %d services", kindNoun(string(plan.Kind)), plan.Scope, plan.Concerned, plan.Services)
	if len(plan.Load) > 0 {
		p.Gap()
		p.Row("TRAFFIC TO", "BEFORE", "DURING", "FACTOR")
		for _, l := range plan.Load {
			p.Row(localityLabel(l, plan.Scope, verb), percent(l.Before), percent(l.After), factorLabel(l))
		}
	}
	const maxNamed = 6
	for _, group := range plan.Groups { // a group has the services whose traffic moves in the same way
		p.Gap()
		title := fmt.Sprintf("%d service(s): %s", group.Count, strings.Join(group.Services[:min(maxNamed, len(group.Services))], ", "))
		if group.Count > maxNamed {
			title += ", ..."
		}
		if group.SetAside { // these services would ignore the drill
			title += "; NOT " + strings.ToUpper(verb) + ", see the findings below"
		}
		p.Line("%s", title)
		p.Row("  CLIENTS IN", "GO TO", "BEFORE", "DURING")
		for _, c := range group.Clients {
			from := c.Region
			for _, l := range c.Load {
				p.Row("  "+from, localityLabel(l, plan.Scope, verb), percent(l.Before), percent(l.After)+clientNote(c))
				from = "" // only the first row names the region
			}
		}
	}
	if plan.Unlisted > 0 {
		p.Line("and %d more services", plan.Unlisted)
	}
	printOutsideMoves(p, plan)
}

func printOutsideMoves(p *output.Printer, plan *drill.Plan) {
	const maxNamed = 10
	if len(plan.OutsideMoves) > 0 {
		p.Gap()
	}
	for _, move := range plan.OutsideMoves[:min(maxNamed, len(plan.OutsideMoves))] {
		p.Line("the outside traffic of %s will move: its provider polls %s, and needs up to %s",
			move.Service, plan.Scope.Region, time.Duration(move.ProviderDelay))
	}
	if more := len(plan.OutsideMoves) - maxNamed; more > 0 {
		p.Line("and that of %d more services", more)
	}
}

func clientNote(c drill.Client) string {
	switch {
	case c.Panic: // too few endpoints are healthy, so health is ignored
		return " (panic)"
	case c.Stale:
		return " (unconfirmed)"
	}
	return ""
}

func printFinding(p *output.Printer, heading string, f drill.Finding) {
	p.Line("%s: %s (%s)", heading, f.Subject, f.Code)
	p.Line("  found:\t%s", f.Found)
	p.Line("  do:\t%s", f.Do)
}

func printFindings(p *output.Printer, plan *drill.Plan) {
	for _, f := range plan.Findings {
		printFinding(p, strings.ToUpper(string(f.Severity)), f)
	}
	for _, text := range plan.Unknown {
		p.Line("note: %s", text)
	}
	for _, text := range plan.Untested {
		if plan.Kind == catalog.DrillFault { // its start may still add an alarm or a budget
			p.Line("note: %s", text)
		} else {
			p.Line("cannot pass: %s", text)
		}
	}
	switch unsafe := plan.Unsafe(); {
	case len(unsafe) > 0:
		p.Line("FAILED: %d finding(s) block the drill; --force starts it anyway, and is recorded in the audit trail", len(unsafe))
	case plan.Verdict == drill.PlanSafe:
		p.Line("PASSED: nothing blocks the drill")
	default:
		p.Line("UNPROVEN: nothing blocks the drill, but %s", plan.Doubt())
	}
	p.Line("assumptions: %s", strings.Join(plan.Assumptions, "; "))
}

// localityLabel names a row of the plan. l.Place is a region. If the scope is a zone or a cluster, its region has two rows: the
// part inside the scope (l.Drilled), and the rest.
func localityLabel(l drill.Load, scope catalog.Scope, verb string) string {
	partOfRegion := scope.Zone != "" || scope.Cluster != ""
	switch {
	case l.Drilled && partOfRegion:
		scope.Service = catalog.ServiceName{}
		return scope.String() + " (" + verb + ")"
	case l.Drilled:
		return l.Place + " (" + verb + ")"
	case partOfRegion && l.Place == scope.Region:
		return "rest of " + l.Place
	}
	return l.Place
}

// percent formats parts per million as a percentage with one decimal. A share that would round to 0 gets more.
func percent(ppm uint32) string {
	if ppm < 500 {
		return fmt.Sprintf("%g %%", float64(ppm)/10_000)
	}
	return fmt.Sprintf("%g %%", math.Round(float64(ppm)/1000)/10)
}

func factorLabel(l drill.Load) string {
	if l.Before == 0 {
		return "new"
	}
	return fmt.Sprintf("x %.2f", l.Factor())
}

func (a *app) drillStopCmd() *cobra.Command {
	var reason string
	cmd := a.Ask("stop [ID]", "End a drill immediately in all regions", cobra.MaximumNArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			r, err := agent.StopDrill(ctx, &pb.StopDrillRequest{Id: usage.OptionalArg(args), Reason: reason})
			return r, output.Line("drill %s is stopping", r.GetId()), err
		})
	cmd.Flags().StringVar(&reason, "reason", "", "the reason, for the audit trail and the report")
	return cmd
}

func (a *app) drillExtendCmd() *cobra.Command {
	var by time.Duration
	cmd := a.Ask("extend [ID] --by DURATION", "Extend a drill's hold phase", cobra.MaximumNArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			r, err := agent.ExtendDrill(ctx, &pb.ExtendDrillRequest{Id: usage.OptionalArg(args), By: durationpb.New(by)})
			return r, func(p *output.Printer) {
				p.Line("drill %s now holds %s for %s in total, and ends in %s",
					r.GetId(), r.GetScope(), output.Rounded(r.GetHold()), output.Rounded(r.GetRemaining()))
			}, err
		})
	cmd.Flags().DurationVar(&by, "by", 0, "the time to add; a drill can last at most 24h, and an isolation at most 10m")
	usage.Required(cmd, "by")
	return cmd
}

func kindNoun(kind string) string {
	switch catalog.DrillKind(kind) {
	case catalog.DrillEvacuate:
		return "evacuation"
	case catalog.DrillIsolate:
		return "isolation"
	case catalog.DrillFault:
		return "fault drill"
	}
	return kind
}
