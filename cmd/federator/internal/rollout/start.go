package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/drill"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/rolloutpb"
)

// specFlags are the flags that describe a rollout, for "rollout plan" and "rollout start".
type specFlags struct {
	spec                   canary.Spec
	blueGreen              bool
	maxErrors, maxIncrease float64
	latency                canary.LatencyQuery
	without                []string
	reason                 string
	alarms                 func() ([]catalog.Alarm, error)
}

func (f *specFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	s := &f.spec
	defaults := canary.Spec{}.WithDefaults() // its error rates are in hundredths of a percent
	flags.StringVar(&s.To, "to", "", "the exported service that runs the new version, in the same namespace")
	flags.Int32SliceVar(&s.Steps, "steps", defaults.Steps, "the new version's shares of the traffic, in percent")
	flags.BoolVar(&f.blueGreen, "blue-green", false, "switch all traffic at once; the same as --steps 100")
	flags.DurationVar((*time.Duration)(&s.Interval), "interval", time.Duration(defaults.Interval), "the shortest duration of a step")
	flags.DurationVar((*time.Duration)(&s.StepTimeout), "step-timeout", 0, "roll back if a step has not passed after this long (default: wait indefinitely)")
	flags.BoolVar(&s.RegionByRegion, "region-by-region", false, "take one region through all steps before the next begins")
	flags.StringSliceVar(&s.Regions, "regions", nil, "the regions whose clients go through the steps, in order (default: all)")
	flags.StringSliceVar(&f.without, "without", nil, "do not wait for this REGION, not even for its votes; repeatable")
	flags.Int32Var(&s.Analysis.MinRequests, "min-requests", defaults.Analysis.MinRequests, "how many requests the new version must answer in each region and step")
	flags.Int32Var(&s.Analysis.MinHealthyPercent, "min-healthy-percent", defaults.Analysis.MinHealthyPercent, "the share of the new version's endpoints that must be healthy")
	flags.Float64Var(&f.maxErrors, "max-error-percent", float64(defaults.Analysis.MaxErrorPercent)/100, "the highest error rate of the new version")
	flags.Float64Var(&f.maxIncrease, "max-error-increase-percent", float64(defaults.Analysis.MaxErrorIncreasePercent)/100, "by how many points the error rate may exceed the stable version's")
	flags.DurationVar((*time.Duration)(&s.Analysis.MaxLatency), "max-latency", 0, "the highest latency of the new version (default: no limit)")
	flags.Int32Var(&s.Analysis.MaxLatencyIncreasePercent, "max-latency-increase-percent", 0, "by how much the new version may be slower (default: 100, where latency is measured)")
	flags.StringVar(&f.latency.Query, "latency-query", "", "PromQL for the latency of $version in seconds; may use $namespace and $region")
	flags.StringVar(&f.latency.Prometheus, "latency-prometheus", "", "the URL of the Prometheus server for --latency-query")
	flags.StringSliceVar(&s.Gates, "gate", nil, "advance only while this drill gate is open; repeatable")
	flags.StringVar(&f.reason, "reason", "", "the reason, for the audit trail and the report")
	f.alarms = drill.AddAlarmFlags(cmd)
	usage.Required(cmd, "to")
	usage.Exclusive(cmd, "steps", "blue-green")
	usage.Within(cmd, "interval", (*time.Duration)(&s.Interval), canary.MinInterval, canary.MaxInterval)
}

func (f *specFlags) request(service string) (*rolloutpb.StartRequest, error) {
	name, err := catalog.ParseServiceName(service)
	if err != nil {
		return nil, err
	}
	s := f.spec
	s.Service = name.Name
	s.To = strings.TrimPrefix(s.To, name.Namespace+"/")
	if strings.Contains(s.To, "/") {
		return nil, fmt.Errorf("--to %s: the new version must be in the namespace %s", s.To, name.Namespace)
	}
	if f.blueGreen {
		s.Steps = []int32{100}
	}
	if f.latency != (canary.LatencyQuery{}) {
		s.Latency = &f.latency
	}
	if s.Analysis.MinRequests == 0 || s.Analysis.MinHealthyPercent == 0 {
		return nil, errors.New("--min-requests and --min-healthy-percent must be at least 1; to skip a step without evidence, run \"federator rollout promote\"")
	}
	if s.Analysis.MaxErrorPercent, err = canary.ParsePercent(f.maxErrors); err != nil {
		return nil, fmt.Errorf("--max-error-percent: %w", err)
	}
	if s.Analysis.MaxErrorIncreasePercent, err = canary.ParsePercent(f.maxIncrease); err != nil {
		return nil, fmt.Errorf("--max-error-increase-percent: %w", err)
	}
	s.Alarms, err = f.alarms()
	if err := errors.Join(append(catalog.ValidateRolloutSpec(s), err)...); err != nil {
		return nil, err
	}
	spec, err := json.Marshal(s)
	return &rolloutpb.StartRequest{Namespace: name.Namespace, Spec: spec, Reason: f.reason, Without: f.without}, err
}

type startMethod func(rolloutpb.RolloutsClient, context.Context, *rolloutpb.StartRequest, ...grpc.CallOption) (*rolloutpb.StartResponse, error)

func (a *app) submit(ctx context.Context, method startMethod, f *specFlags, service string) (plan canary.Plan, err error) {
	request, err := f.request(service)
	if err != nil {
		return plan, usage.Wrap(err)
	}
	err = a.call(ctx, func(ctx context.Context, agent rolloutpb.RolloutsClient) error {
		r, err := method(agent, ctx, request)
		if err != nil {
			return err
		}
		return json.Unmarshal(r.GetPlan(), &plan)
	})
	return plan, err
}

func (a *app) planCmd() *cobra.Command {
	var f specFlags
	cmd := &cobra.Command{
		Use: "plan NAMESPACE/NAME --to SERVICE", Short: "Show what a rollout would do, and how long it would take", Args: usage.Args(cobra.ExactArgs(1)),
		Long:    "Show what a rollout would do at the current traffic. Nothing is changed.\nThe exit code is 3 if the rollout cannot start.",
		Example: "  federator rollout plan shop/checkout --to shop/checkout-v2",
		RunE: func(cmd *cobra.Command, args []string) error {
			plan, err := a.submit(cmd.Context(), rolloutpb.RolloutsClient.Plan, &f, args[0])
			if err == nil {
				err = a.show(plan, func(p *output.Printer) { showPlan(p, plan) })
			}
			if err == nil && len(plan.Problems) > 0 {
				return cli.ErrProblems
			}
			return err
		},
	}
	f.add(cmd)
	return cmd
}

func (a *app) startCmd() *cobra.Command {
	var f specFlags
	var wait bool
	cmd := &cobra.Command{
		Use: "start NAMESPACE/NAME --to SERVICE", Short: "Start a rollout", Args: usage.Args(cobra.ExactArgs(1)),
		Long: `Start a rollout. Every region must agree to it. A step passes when the new version is healthy,
has answered enough requests, and stays within the limits for errors and latency.

With --wait, the exit code is 0 if the rollout finished, 3 if it was rolled back, and 1 otherwise.`,
		Example: "  federator rollout start shop/checkout --to shop/checkout-v2 --steps 5,10,25,50,100 --interval 2m --region-by-region\n" +
			"  federator rollout start shop/checkout --to shop/checkout-green --blue-green --wait",
		RunE: func(cmd *cobra.Command, args []string) error {
			plan, err := a.submit(cmd.Context(), rolloutpb.RolloutsClient.Start, &f, args[0])
			if err != nil {
				return err
			}
			for _, warning := range plan.Warnings {
				a.Progress("warning: " + output.Sanitize(warning))
			}
			started := plan.Unneeded == "" // Unneeded is the reason why no rollout was started
			if !started {
				a.Say("nothing was started: " + plan.Unneeded)
			}
			switch v := plan.Existing; { // the new rollout, or the earlier one that made it unnecessary
			case v == nil:
				return a.PrintResult(plan, "")
			case wait && (started || !v.State.Ended()):
				return a.follow(cmd.Context(), v.Status())
			case !started:
				return a.PrintResult(v.Status(), "")
			default:
				return a.show(v.Status(), output.Line("rollout %s has started: %s\nwatch it: federator rollout status %s\nend it:   federator rollout abort %s", v.ID, describe(&v.Rollout), v.ID, v.ID))
			}
		},
	}
	f.add(cmd)
	cmd.Flags().BoolVar(&wait, "wait", false, waitUsage)
	return cmd
}
