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
	"github.com/federator/federator/internal/lists"
)

// planTimeout is how long an evacuation waits for its plan, which it only prints.
const planTimeout = time.Second

const closeConnectionsUsage = "make machines close kept connections between two calls; that ends an open transaction"

const closeAllAfterUsage = "like --close-connections, but this long after the ramp, close them even during a call"

type evacuateFlags struct {
	cluster, service, reason   string
	percent                    uint32
	duration, ramp, returnTime time.Duration
	stop, force, dryRun, yes   bool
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
To weaken or end the evacuation of another operator, you must confirm that, or pass --yes.

Without REGION, the command lists the evacuations, and who still calls their scopes.

A service stays if the evacuation would violate a safety rule of its policy, unless you pass
--force. A service with no other endpoints always stays. If a service stays, the exit code
is 3, and the evacuation is in effect for the others.`,
		Example: `  federator evacuate us-west --for 10m --reason "power work"
  federator evacuate us-west/a --for 2h --dry-run
  federator evacuate us-west --cluster west-2 --percent 25 --ramp 5m --return 10m --for 1h
  federator evacuate us-west --stop`,
		RunE: func(cmd *cobra.Command, args []string) error {
			noFlags := f == evacuateFlags{percent: 100}
			switch {
			case len(args) == 0 && !noFlags:
				return usage.Errorf("REGION is missing: the region to evacuate or restore; see federator evacuate --help")
			case len(args) == 0, args[0] == "list" && noFlags: // with a flag, "list" is a region
				return a.WithConn(cmd.Context(), a.listEvacuations)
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
			return a.WithConn(cmd.Context(), func(ctx context.Context, conn grpc.ClientConnInterface) error {
				if f.stop {
					return a.stopEvacuation(ctx, conn, scope, f.returnTime)
				}
				return a.startEvacuation(ctx, conn, scope, &f)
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
	flags.BoolVar(&f.yes, "yes", false, "weaken or end the evacuation of another operator without asking")
	flags.StringVar(&f.reason, "reason", "", "the reason, for the audit trail")
	flags.BoolVar(&f.stop, "stop", false, "end the evacuation now")
	flags.BoolVar(&f.force, "force", false, "ignore the policies' safety rules; recorded in the audit trail")
	flags.BoolVar(&f.closeConnections, "close-connections", false, closeConnectionsUsage)
	flags.DurationVar(&f.closeAllAfter, "close-all-after", 0, closeAllAfterUsage)
	f.probing.add(cmd)
	for _, name := range []string{"probe", "for", "force", "percent", "ramp", "dry-run", "close-connections", "close-all-after"} {
		usage.Exclusive(cmd, name, "stop")
	}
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

func (a *app) startEvacuation(ctx context.Context, conn grpc.ClientConnInterface, scope catalog.Scope, f *evacuateFlags) error {
	client := evacuationpb.NewEvacuationsClient(conn)
	request := f.request(scope)
	if f.dryRun {
		return a.showDryRun(ctx, client, request, f)
	}
	if err := f.probing.refuse(scope); err != nil {
		return err
	}
	var plan *drill.Plan
	if !a.MachineReadable() {
		planCtx, cancel := context.WithTimeout(ctx, planTimeout)
		plan, _, _ = planEvacuation(planCtx, client, request) // a missing plan must not block an evacuation
		cancel()
	}
	started, err := client.Start(ctx, request)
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
	if err == nil && started.GetIgnored() != "" { // a script must not go on to switch the place off
		return cli.ErrProblems
	}
	return err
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
				p.Line("UNPROVEN: %s. This was a dry run, and nothing has changed", plan.Doubt())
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

func (a *app) listEvacuations(ctx context.Context, conn grpc.ClientConnInterface) error {
	r, err := evacuationpb.NewEvacuationsClient(conn).List(ctx, &evacuationpb.ListRequest{})
	if err != nil {
		return err
	}
	return a.Print(r, func(p *output.Printer) {
		all := slices.Concat(r.GetEvacuations(), r.GetScopedEvacuations())
		showEvacuations(p, all, true)
		if len(all) == 0 {
			return
		}
		p.Gap()
		notFollowedBy := lists.FlatMap(all, (*pb.EvacuationInfo).GetNotFollowedBy)
		slices.Sort(notFollowedBy)
		warnOfRegions(p, slices.Compact(notFollowedBy))
		if missing := r.GetUnmeasuredRegions(); len(missing) > 0 {
			p.Line("warning: the traffic from %s is not counted, because no reports arrive from there", strings.Join(missing, ", "))
		}
		for _, e := range all {
			if e.GetCloseConnections() {
				p.Line("machines close the kept connections of %s%s", evacuation.ScopeOf(e), closingDeadline(e))
			}
			for _, text := range e.GetStillCalling() {
				p.Line("%s", text)
			}
			for _, text := range slices.Concat(e.GetAdvice(), e.GetUnmeasured()) {
				p.Line("note: %s", text)
			}
		}
		if slices.ContainsFunc(all, showsShare) {
			p.Line("SHARE is the part of the answers that leads elsewhere.")
		}
		p.Line("REQ/S and OPEN are what still arrives; + means at least.")
	})
}

func showStarted(p *output.Printer, e *pb.EvacuationInfo) {
	ShowEvacuations(p, []*pb.EvacuationInfo{e})
	p.Gap()
	scope := evacuation.ScopeOf(e)
	if e.GetIgnored() != "" {
		p.Line("warning: some services still use %s, see IGNORED; --force overrides safety rules, but never removes a service's last endpoints", scope)
	}
	warnOfRegions(p, e.GetNotFollowedBy())
	if e.GetCloseConnections() {
		p.Line("machines will close its kept connections%s", closingDeadline(e))
	}
	noteWhatStays(p, scope)
	p.Line("to see what still reaches it, run: federator evacuate")
}

func closingDeadline(e *pb.EvacuationInfo) string {
	if e.GetCloseAllAfter() == nil {
		return ""
	}
	return fmt.Sprintf(", and after %s even during a call", e.GetCloseAllAfter().AsDuration())
}

func warnOfRegions(p *output.Printer, notFollowedBy []string) {
	for _, region := range notFollowedBy {
		p.Line("warning: clients may not follow the evacuation in %s", region)
	}
}

func noteWhatStays(p *output.Printer, scope catalog.Scope) {
	stays := "kept connections that no machine is asked to close, and calls to a cluster's own Kubernetes Service"
	if scope.Zone != "" && scope.Service == (catalog.ServiceName{}) {
		stays += "; nor the public addresses of gateways, which have no zone"
	}
	p.Line("not moved: %s", stays)
	p.Line("a kept name moves only in its full form; in the overflow form, its calls stay with the cluster's ready pods")
}

// ShowEvacuations prints a table of evacuations. It has the column for shares only if some row needs it.
func ShowEvacuations(p *output.Printer, evacuations []*pb.EvacuationInfo) {
	showEvacuations(p, evacuations, false)
}

func showEvacuations(p *output.Printer, evacuations []*pb.EvacuationInfo, hasTraffic bool) {
	hasShares := slices.ContainsFunc(evacuations, showsShare)
	row := func(scope, share, requests, open string, rest ...any) {
		cells := []any{scope}
		if hasShares {
			cells = append(cells, share)
		}
		if hasTraffic {
			cells = append(cells, requests, open)
		}
		p.Row(append(cells, rest...)...)
	}
	row("EVACUATED", "SHARE", "REQ/S", "OPEN", "STARTED", "UNTIL", "REMAINING", "BY", "REASON", "FORCED", "IGNORED")
	for _, e := range evacuations {
		by := e.GetMeta().GetActor()
		if object := e.GetScope().GetKubernetesObject(); object != "" {
			by = catalog.FromKubernetes + object
		}
		requests := formatTraffic(e.RequestsPerSecond)
		if e.RequestsPerSecond != nil && len(e.GetUnmeasured()) > 0 {
			requests += "+"
		}
		row(evacuation.ScopeOf(e).String(), movedLabel(e), requests, formatTraffic(e.Open),
			output.Time(e.GetStarted()), output.Time(e.GetUntil()), output.Rounded(e.GetRemaining()), by,
			output.Remark(e.GetReason()), output.Yes(e.GetForced()), output.Remark(e.GetIgnored()))
	}
}

// showsShare reports whether an evacuation needs the column SHARE. That of a whole region moves everything at once.
func showsShare(e *pb.EvacuationInfo) bool { return e.GetScope() != nil || e.GetMovesNothing() }

// movedLabel says how much of the traffic has moved so far.
func movedLabel(e *pb.EvacuationInfo) string {
	switch {
	case e.GetMovesNothing():
		return "0%"
	case e.GetIgnored() != "":
		return shareLabel(e.GetScope()) + ", of some services"
	}
	return shareLabel(e.GetScope())
}

// shareLabel describes the share of a scope. s is nil if all traffic left a whole region at once.
func shareLabel(s *pb.EvacuationScope) string {
	switch {
	case s == nil:
		return "100%"
	case s.GetPhase() == string(catalog.PhaseRamp):
		return fmt.Sprintf("%.0f%% of %.0f%%", s.GetMovedPercent(), s.GetPercent())
	case s.GetPhase() == string(catalog.PhaseReturn):
		return fmt.Sprintf("%.0f%%, returning", s.GetMovedPercent())
	}
	return fmt.Sprintf("%.0f%%", s.GetMovedPercent())
}

// formatTraffic formats an amount of traffic without rounding a small amount down to 0.
func formatTraffic(amount *float64) string {
	switch {
	case amount == nil:
		return "unknown"
	case *amount < 10 && *amount != math.Trunc(*amount):
		return fmt.Sprintf("%.1f", max(*amount, 0.1))
	}
	return fmt.Sprintf("%.0f", *amount)
}
