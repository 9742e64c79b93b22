package drill

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
)

// planTimeout is how long an evacuation waits for its plan. It is enough for the longest test request.
const planTimeout = 7 * time.Second

const closeConnectionsUsage = "make machines and node daemons close kept connections between two calls; that ends an open transaction"

const closeAllAfterUsage = "like --close-connections, but this long after the ramp, close them even during a call"

type evacuateFlags struct {
	cluster, service, reason   string
	percent                    uint32
	duration, ramp, returnTime time.Duration
	stop, force, dryRun, yes   bool
	wait                       bool
	waitTimeout                time.Duration
	closeConnections           bool
	closeAllAfter              time.Duration
	probing                    probe
}

func (a *app) evacuateCmd() *cobra.Command {
	var f evacuateFlags
	cmd := &cobra.Command{
		Use:   "evacuate [REGION[/ZONE]]",
		Short: "Move traffic away from a region, zone, cluster or service",
		Args:  usage.Args(cobra.MaximumNArgs(1)),
		Long: `Stop sending the clients of all regions to a region, a zone, a cluster or one service there.
An evacuation needs no vote, and you can start it from any working region. It is recorded in
the audit trail, and ends automatically. Repeat the command to change or extend it.
You must confirm, or pass --yes, to weaken or end the evacuation of another operator, or to
move traffic to a standby that fails its test request.

Without REGION, the command lists the evacuations, and who still calls their scopes.

A service stays if the evacuation would violate a safety rule of its policy, unless you pass
--force. A service with no other endpoints always stays. If a service stays, a standby fails,
or another region cannot be reached, the exit code is 3, and the evacuation is in effect.`,
		Example: `  federator evacuate us-west --for 10m --reason "power work" --wait
  federator evacuate us-west/a --for 2h --dry-run
  federator evacuate us-west --cluster west-2 --percent 25 --ramp 5m --return 10m --for 1h
  federator evacuate us-west --stop`,
		RunE: func(cmd *cobra.Command, args []string) error {
			noFlags := f == evacuateFlags{percent: 100, waitTimeout: defaultWaitTimeout}
			switch {
			case len(args) == 0 && !noFlags:
				return usage.Errorf("REGION is missing: the region to evacuate or restore; see federator evacuate --help")
			case len(args) == 0, args[0] == "list" && noFlags: // with a flag, "list" is a region
				return a.WithConn(cmd.Context(), a.listEvacuations)
			case f.wait && f.percent < 100:
				return usage.Errorf("--wait cannot be combined with --percent, because some traffic would stay")
			case !f.wait && f.waitTimeout != defaultWaitTimeout:
				return usage.Errorf("--wait-timeout requires --wait")
			case !f.stop && f.duration == 0:
				return usage.Errorf("--for is missing: pass a duration such as --for 10m, or pass --stop to end the evacuation")
			}
			scope, err := parseScope(args[0], f.cluster, f.service)
			if err == nil {
				err = f.probing.run(cmd.Context(), a, f.service)
			}
			if err != nil {
				return err
			}
			if err := a.confirmWeakening(cmd.Context(), scope, &f); err != nil {
				return err
			}
			if !f.stop && !f.dryRun {
				return a.startEvacuation(cmd.Context(), scope, &f)
			}
			return a.WithConn(cmd.Context(), func(ctx context.Context, conn grpc.ClientConnInterface) error {
				if f.stop {
					return a.stopEvacuation(ctx, conn, scope, f.returnTime)
				}
				return a.showDryRun(ctx, evacuationpb.NewEvacuationsClient(conn), f.request(scope), &f)
			})
		},
	}
	flags := cmd.Flags()
	flags.DurationVar(&f.duration, "for", 0, "how long until the traffic returns, 1s to 24h; it includes the ramp")
	flags.StringVar(&f.cluster, "cluster", "", "evacuate only this cluster of the region")
	flags.StringVar(&f.service, "service", "", "evacuate only this service, as NAMESPACE/NAME")
	flags.Uint32Var(&f.percent, "percent", 100, "the share of the traffic to move, 1 to 100")
	flags.DurationVar(&f.ramp, "ramp", 0, "move the traffic away gradually, over this time")
	flags.DurationVar(&f.returnTime, "return", 0, "move the traffic back gradually, over this time; also with --stop")
	flags.BoolVar(&f.dryRun, "dry-run", false, "only show where the traffic would go; the exit code is 3 unless that plan passes")
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	flags.BoolVar(&f.wait, "wait", false, "return when nothing calls the scope any more; or name who does, with the exit code 3")
	flags.DurationVar(&f.waitTimeout, "wait-timeout", defaultWaitTimeout, "how long --wait waits after the ramp")
	flags.StringVar(&f.reason, "reason", "", "the reason, for the audit trail")
	flags.BoolVar(&f.stop, "stop", false, "end the evacuation now")
	flags.BoolVar(&f.force, "force", false, "ignore the policies' safety rules; recorded in the audit trail")
	flags.BoolVar(&f.closeConnections, "close-connections", false, closeConnectionsUsage)
	flags.DurationVar(&f.closeAllAfter, "close-all-after", 0, closeAllAfterUsage)
	f.probing.add(cmd)
	for _, name := range []string{"probe", "for", "force", "percent", "ramp", "dry-run", "wait", "close-connections", "close-all-after"} {
		usage.Exclusive(cmd, name, "stop")
	}
	usage.Exclusive(cmd, "wait", "dry-run")
	usage.Within(cmd, "wait-timeout", &f.waitTimeout, 0, 0) // no upper limit
	return cmd
}

func parseScope(where, cluster, service string) (catalog.Scope, error) {
	at, err := catalog.ParseLocality(where)
	if err != nil {
		return catalog.Scope{}, usage.Wrap(err)
	}
	scope := catalog.Scope{Region: at.Region, Zone: at.Zone, Cluster: cluster}
	if service != "" {
		scope.Service, err = catalog.ParseServiceName(service)
	}
	if err = errors.Join(err, scope.Validate()); err != nil {
		return scope, usage.Wrap(err)
	}
	return scope, nil
}

func scopeMessage(s catalog.Scope) *evacuationpb.Scope {
	out := &evacuationpb.Scope{Region: s.Region, Zone: s.Zone, Cluster: s.Cluster}
	if s.Service != (catalog.ServiceName{}) {
		out.Service = s.Service.String()
	}
	return out
}

func (f *evacuateFlags) request(scope catalog.Scope) *evacuationpb.StartRequest {
	return &evacuationpb.StartRequest{
		Scope:            scopeMessage(scope),
		Percent:          f.percent,
		Duration:         durationpb.New(f.duration),
		Ramp:             durationpb.New(f.ramp),
		Return:           durationpb.New(f.returnTime),
		Reason:           f.reason,
		Force:            f.force,
		CloseConnections: f.closeConnections || f.closeAllAfter > 0,
		CloseAllAfter:    durationpb.New(f.closeAllAfter),
	}
}

// confirmWeakening asks before the command weakens or ends the evacuation of another operator.
func (a *app) confirmWeakening(ctx context.Context, scope catalog.Scope, f *evacuateFlags) error {
	if f.yes || f.dryRun {
		return nil
	}
	request, question := f.request(scope), "Replace it with a weaker or shorter one?"
	if f.stop {
		request.Percent = 0
		question = "End it?"
	}
	var other *pb.EvacuationInfo
	err := a.WithConn(ctx, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		found, err := evacuationpb.NewEvacuationsClient(conn).FindWeakened(ctx, request)
		other = found.GetEvacuation()
		if status.Code(err) == codes.PermissionDenied { // the caller gets the error of the command itself
			return nil
		}
		return err
	})
	if err != nil || other == nil {
		return err
	}
	reason := ""
	if other.GetReason() != "" {
		reason = fmt.Sprintf(", with the reason %q", other.GetReason())
	}
	return a.Confirm(false, fmt.Sprintf("%q has evacuated %g %% of %s for another %s%s. %s",
		other.GetMeta().GetActor(), evacuation.PercentOf(other), scope, output.Rounded(other.GetRemaining()), reason, question))
}

func (a *app) startEvacuation(ctx context.Context, scope catalog.Scope, f *evacuateFlags) error {
	if err := f.probing.refuse(scope); err != nil {
		return err
	}
	plan := a.planInHurry(ctx, f.request(scope))
	failing := failingStandbys(plan)
	if len(failing) > 0 {
		question := strings.Join(failing, "\n") + "\nThe calls would fail there. Evacuate anyway?"
		if err := a.Confirm(f.yes || f.force, question); err != nil {
			return err
		}
	}
	var started *pb.EvacuationInfo
	err := a.WithConn(ctx, func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		started, err = evacuationpb.NewEvacuationsClient(conn).Start(ctx, f.request(scope))
		return err
	})
	if err != nil {
		return err
	}
	err = a.Print(started, func(p *output.Printer) {
		if plan != nil {
			// Only --dry-run lists the services.
			plan.Groups = nil
			plan.Unlisted = 0
			printEvacuationPlan(p, plan, "WARNING") // its findings have not stopped the evacuation
			if f.percent < 100 && len(plan.Findings) > 0 {
				p.Line("these findings are about moving all of the traffic, and not only %v %%", f.percent)
			}
			p.Gap()
		}
		showStarted(p, started)
	})
	switch {
	case err != nil:
		return err
	case len(failing) > 0 || started.GetIgnored() != "" || evacuation.MissesARegion(scope, started.GetNotFollowedBy()):
		return cli.ErrProblems // a script must not go on to switch the place off
	case f.wait:
		return a.awaitEvacuation(ctx, scope, f.ramp, f.waitTimeout)
	}
	return nil
}

// planInHurry returns nil if there is no plan, which must not block an evacuation.
func (a *app) planInHurry(ctx context.Context, request *evacuationpb.StartRequest) (plan *drill.Plan) {
	request.Hurry = true
	_ = a.WithConn(ctx, func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		ctx, cancel := context.WithTimeout(ctx, planTimeout)
		defer cancel()
		plan, _, err = planEvacuation(ctx, evacuationpb.NewEvacuationsClient(conn), request)
		return err
	})
	return plan
}

// failingStandbys describes those of a plan, which may be nil.
func failingStandbys(plan *drill.Plan) (failing []string) {
	if plan == nil {
		return nil
	}
	for _, f := range plan.Findings {
		if f.Code == drill.StandbyFails || f.Code == drill.OutsideStranded {
			failing = append(failing, f.String())
		}
	}
	return failing
}

func planEvacuation(ctx context.Context, client evacuationpb.EvacuationsClient,
	r *evacuationpb.StartRequest) (*drill.Plan, *evacuationpb.PlanResponse, error) {
	response, err := client.Plan(ctx, r)
	if err != nil {
		return nil, nil, err
	}
	var plan drill.Plan
	if err := json.Unmarshal(response.GetPlan(), &plan); err != nil {
		return nil, nil, fmt.Errorf("cannot decode the agent's plan: %w; the agent may run another version, see \"federator version --agent\"", err)
	}
	return &plan, response, nil
}

func (a *app) showDryRun(ctx context.Context, client evacuationpb.EvacuationsClient, r *evacuationpb.StartRequest, f *evacuateFlags) error {
	plan, response, err := planEvacuation(ctx, client, r)
	if err != nil {
		return err
	}
	f.probing.amendPlan(plan)
	unsafe := plan.Unsafe()
	doubt := plan.Doubt()
	if plan.Verdict == drill.PlanSafe && evacuation.MissesARegion(plan.Scope, response.GetNotFollowedBy()) {
		plan.Verdict = drill.PlanUnknown
		doubt = "the clients of a region might not follow"
	}
	if a.MachineReadable() {
		err = a.PrintData(struct {
			*drill.Plan
			NotFollowedBy []string `json:"notFollowedBy,omitempty"`
		}{plan, response.GetNotFollowedBy()})
	} else {
		err = a.Print(response, func(p *output.Printer) {
			printEvacuationPlan(p, plan, "ERROR")
			p.Gap()
			warnOfRegions(p, response.GetNotFollowedBy())
			noteWhatStays(p, plan.Scope)
			p.Line("assumptions: %s", strings.Join(plan.Assumptions, "; "))
			switch {
			case len(unsafe) > 0:
				p.Line("FAILED: see the findings; they would not stop the evacuation. This was a dry run, and nothing has changed")
			case plan.Verdict == drill.PlanSafe:
				p.Line("PASSED: this was a dry run, and nothing has changed")
			default:
				p.Line("UNPROVEN: %s. This was a dry run, and nothing has changed", doubt)
			}
		})
	}
	if err == nil && (len(unsafe) > 0 || plan.Verdict != drill.PlanSafe) {
		return cli.ErrProblems
	}
	return err
}

// printEvacuationPlan prints the loads and the findings. severe is the heading of the findings that would block a drill.
func printEvacuationPlan(p *output.Printer, plan *drill.Plan, severe string) {
	printLoads(p, plan, "evacuated")
	p.Gap()
	for _, f := range plan.Findings {
		heading := "WARNING"
		if f.Severity == drill.Blocks {
			heading = severe
		}
		printFinding(p, heading, f)
	}
	for _, text := range plan.Unknown {
		p.Line("note: %s", text)
	}
}

func (a *app) stopEvacuation(ctx context.Context, conn grpc.ClientConnInterface, scope catalog.Scope, returnTime time.Duration) error {
	done := output.Line("%s is no longer evacuated", scope)
	request := &evacuationpb.StopRequest{Scope: scopeMessage(scope), Return: durationpb.New(returnTime)}
	r, err := evacuationpb.NewEvacuationsClient(conn).Stop(ctx, request)
	if err != nil {
		return err
	}
	if returnTime > 0 {
		done = output.Line("the traffic returns to %s within %s", scope, output.Duration(returnTime))
	}
	return a.Print(r, done)
}
