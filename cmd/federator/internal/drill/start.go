package drill

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/internal/api/pb"
)

const (
	defaultRamp      = 2 * time.Minute
	defaultHold      = 5 * time.Minute
	defaultReturn    = time.Minute
	defaultObjective = 5 * time.Second
)

type startFlags struct {
	scopeFlags
	id, reason              string
	ramp, hold, returnTime  time.Duration
	objective, watchAfter   time.Duration
	alarms                  func() ([]catalog.Alarm, error)
	errorIncrease           float64
	calls                   catalog.CallBudget
	force, closeConnections bool
	closeAllAfter           time.Duration
}

func (a *app) drillStartCmd() *cobra.Command {
	var f startFlags
	var wait bool
	cmd := &cobra.Command{
		Use: "start --evacuate REGION[/ZONE]", Short: "Start a drill if its plan is safe", Args: usage.Args(cobra.NoArgs),
		Long: `Start a drill. The regions vote on it first. If a majority approves, traffic moves away
during --ramp, stays away during --hold, and moves back during --return.
With --fault, the share of delayed or failed requests rises and falls in the same way.

Every region ends the drill on time, even if it is cut off. The drill is aborted if calls
fail more often or get much slower than before it, if it violates a safety rule, if a
required gate closes, or if an alarm fires.

With --wait, the exit code is 0 if the drill has passed. It is 3 if the drill was aborted,
has failed or has proven nothing, and 1 if it was refused, stopped or interrupted.`,
		Example: "  federator drill start --evacuate us-west --ramp 2m --hold 5m --return 1m --objective 5s --wait\n" +
			"  federator drill start --isolate eu-central --hold 2m --reason \"quarterly practice\"\n" +
			"  federator drill start --fault us-west --service shop/checkout --abort 503 --percent 20 --hold 5m",
		RunE: func(cmd *cobra.Command, _ []string) error {
			spec, err := f.spec(cmd)
			if err != nil {
				return usage.Wrap(err)
			}
			obstacles := a.findObstacles(cmd.Context(), spec) // afterwards, the plan would overlap with the drill itself
			var started *pb.DrillInfo
			if err := a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) (err error) {
				started, err = agent.StartDrill(ctx, &pb.StartDrillRequest{Spec: spec})
				return err
			}); err != nil {
				return err
			}
			for _, text := range obstacles {
				a.Progress("warning: the drill cannot pass: " + text)
			}
			return a.reportStart(cmd.Context(), started, wait)
		},
	}
	f.add(cmd)
	cmd.Flags().BoolVar(&wait, "wait", false, "show progress until the drill ends")
	return cmd
}

func (f *startFlags) add(cmd *cobra.Command) {
	f.scopeFlags.add(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.id, "id", "", "the name of the drill (default REGION-DATE-TIME-xxxx)")
	flags.DurationVar(&f.ramp, "ramp", defaultRamp, "the time over which traffic moves away, in steps of 5 %; not for --isolate")
	flags.DurationVar(&f.hold, "hold", defaultHold, "how long traffic stays away")
	flags.DurationVar(&f.returnTime, "return", defaultReturn, "the time over which traffic moves back; not for --isolate")
	flags.DurationVar(&f.objective, "objective", defaultObjective,
		"how long after the ramp answers may still contain the evacuated endpoints; 0 means no limit")
	flags.DurationVar(&f.watchAfter, "watch-after", catalog.DefaultWatchAfter, "how long after the return calls are still judged, 1s to 5m")
	flags.Float64Var(&f.errorIncrease, "max-error-increase-percent", 100*calljudge.DefaultErrorIncrease.Fraction(),
		"by how many points the error rate of a service may rise before the drill is aborted")
	flags.Int32Var(&f.calls.MaxLatencyIncreasePercent, "max-latency-increase-percent", calljudge.DefaultLatencyIncrease,
		"by how much a call may exceed the earlier 99th percentile of latency before it is slow")
	flags.BoolVar(&f.calls.RecordOnly, "record-only", false, "list worse calls in the report, but neither abort nor fail the drill")
	flags.BoolVar(&f.closeConnections, "close-connections", false, closeConnectionsUsage)
	flags.DurationVar(&f.closeAllAfter, "close-all-after", 0, closeAllAfterUsage)
	f.alarms = AddAlarmFlags(cmd)
	flags.StringVar(&f.reason, "reason", "", "the reason, for the audit trail and the report")
	flags.BoolVar(&f.force, "force", false, "start even if the plan is unsafe, and ignore safety rules; recorded in the audit trail")
}

// spec returns the drill as JSON for the agent.
func (f *startFlags) spec(cmd *cobra.Command) ([]byte, error) {
	d, err := f.drill()
	if err != nil {
		return nil, err
	}
	if d.Kind == catalog.DrillIsolate { // an isolation has no ramp and no return
		for _, name := range []string{"ramp", "return"} {
			if cmd.Flags().Changed(name) {
				return nil, fmt.Errorf("an isolation starts and ends immediately; remove --%s", name)
			}
		}
		f.ramp, f.returnTime = 0, 0
	}
	if d.Kind != catalog.DrillEvacuate && !cmd.Flags().Changed("objective") { // only an evacuation has a default objective
		f.objective = 0
	}
	if f.watchAfter < time.Second || f.watchAfter > catalog.MaxWatchAfter {
		return nil, fmt.Errorf("--watch-after: expected 1s to 5m, found %s", f.watchAfter)
	}
	if f.watchAfter != catalog.DefaultWatchAfter {
		d.WatchAfter = catalog.Duration(f.watchAfter)
	}
	d.ID = f.id
	d.Reason = f.reason
	d.Forced = f.force
	d.CloseConnections = f.closeConnections || f.closeAllAfter > 0
	d.CloseAllAfter = catalog.Duration(f.closeAllAfter)
	d.Objective = catalog.Duration(f.objective)
	d.Shape = catalog.Shape{Ramp: catalog.Duration(f.ramp), Hold: catalog.Duration(f.hold), Return: catalog.Duration(f.returnTime)}
	if d.Alarms, err = f.alarms(); err != nil {
		return nil, err
	}
	if d.Calls, err = f.callBudget(cmd); err != nil {
		return nil, err
	}
	return json.Marshal(d)
}

// callBudget returns how much worse calls may get during the drill. It sets only the fields whose flags were passed.
func (f *startFlags) callBudget(cmd *cobra.Command) (budget catalog.CallBudget, err error) {
	budget.RecordOnly = f.calls.RecordOnly
	if cmd.Flags().Changed("max-error-increase-percent") {
		if budget.MaxErrorIncreasePercent, err = canary.ParsePercent(f.errorIncrease); err != nil {
			return budget, fmt.Errorf("--max-error-increase-percent: %w", err)
		}
	}
	if cmd.Flags().Changed("max-latency-increase-percent") {
		budget.MaxLatencyIncreasePercent = f.calls.MaxLatencyIncreasePercent
		if budget.MaxLatencyIncreasePercent < 1 {
			return budget, fmt.Errorf("--max-latency-increase-percent: expected at least 1, found %d", budget.MaxLatencyIncreasePercent)
		}
	}
	return budget, nil
}

// findObstacles returns at the start what the verdict would tell at the end. Without a plan it returns nothing.
func (a *app) findObstacles(ctx context.Context, spec []byte) []string {
	var plan drill.Plan
	_ = a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) error {
		r, err := agent.PlanDrill(ctx, &pb.PlanDrillRequest{Spec: spec})
		return cmp.Or(err, json.Unmarshal(r.GetPlan(), &plan))
	})
	return plan.Untested
}

// reportStart prints that a drill has started. With wait, it shows progress until the drill ends.
func (a *app) reportStart(ctx context.Context, d *pb.DrillInfo, wait bool) error {
	if !wait {
		return a.Print(d, func(p *output.Printer) {
			p.Line("drill %s was submitted: %s of %s; it begins when the regions have approved it", d.GetId(), kindNoun(d.GetKind()), d.GetScope())
			p.Line("watch it: federator drill status %s", d.GetId())
			p.Line("end it:   federator drill stop %s", d.GetId())
		})
	}
	return a.follow(ctx, d)
}
