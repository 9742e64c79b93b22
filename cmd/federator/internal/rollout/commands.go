// Package rollout implements "federator rollout".
package rollout

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/rolloutpb"
)

type app struct{ *cli.App }

// Commands returns the top-level commands of this package.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	cmd := usage.Parent("rollout", "Move a service to a new version, and roll back on errors")
	cmd.Long = `A rollout moves the traffic of a service to a new version in steps. Each region judges every
step by what its own xDS clients report. If a step fails in one region, all regions return
to the stable version.

ROLLOUT is the ID of a rollout, or NAMESPACE/NAME for the latest one of a service.`
	cmd.AddCommand(a.planCmd(), a.startCmd(), a.statusCmd(), a.listCmd(),
		a.controlCmd(&rolloutpb.CommandRequest{Verb: "pause"}, "Hold a rollout at its current step; it still rolls back on errors"),
		a.controlCmd(&rolloutpb.CommandRequest{Verb: "resume"}, "Continue a paused rollout"),
		a.promoteCmd(),
		a.controlCmd(&rolloutpb.CommandRequest{Verb: "abort"}, "Return all regions to the stable version"),
		a.reportCmd())
	return []*cobra.Command{cmd}
}

func (a *app) call(ctx context.Context, use func(context.Context, rolloutpb.RolloutsClient) error) error {
	return a.WithConn(ctx, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		return use(ctx, rolloutpb.NewRolloutsClient(conn))
	})
}

func (a *app) get(ctx context.Context, rollout string) (s canary.Status, err error) {
	err = a.call(ctx, func(ctx context.Context, agent rolloutpb.RolloutsClient) error {
		r, err := agent.Get(ctx, &rolloutpb.GetRequest{Rollout: rollout})
		if err != nil {
			return err
		}
		return json.Unmarshal(r.GetStatus(), &s)
	})
	return s, err
}

func (a *app) show(data any, text output.Show) error {
	if a.MachineReadable() {
		return a.PrintData(data)
	}
	p := output.NewPrinter(a.Out)
	text(p)
	return p.End()
}

func (a *app) statusCmd() *cobra.Command {
	var wait bool
	cmd := &cobra.Command{
		Use: "status [ROLLOUT]", Short: "Show a rollout's step in each region, and what it waits for", Args: usage.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := a.get(cmd.Context(), usage.OptionalArg(args))
			if err != nil {
				return err
			}
			if wait {
				return a.follow(cmd.Context(), s)
			}
			return a.show(s, func(p *output.Printer) { showStatus(p, s) })
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, waitUsage)
	return cmd
}

func (a *app) listCmd() *cobra.Command {
	return &cobra.Command{
		Use: "list [NAMESPACE/NAME]", Short: "List the stored rollouts, newest first", Args: usage.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.call(cmd.Context(), func(ctx context.Context, agent rolloutpb.RolloutsClient) error {
				r, err := agent.List(ctx, &rolloutpb.ListRequest{Service: usage.OptionalArg(args)})
				if err != nil {
					return err
				}
				all := make([]canary.Summary, len(r.GetRollouts()))
				for i, data := range r.GetRollouts() {
					if err := json.Unmarshal(data, &all[i]); err != nil {
						return err
					}
				}
				return a.show(map[string]any{"rollouts": all}, func(p *output.Printer) { showList(p, all) })
			})
		},
	}
}

// controlCmd returns a command that is named after the request's verb, and sends the request.
func (a *app) controlCmd(request *rolloutpb.CommandRequest, short string) *cobra.Command {
	cmd := &cobra.Command{
		Use: request.GetVerb() + " [ROLLOUT]", Short: short, Args: usage.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Rollout = usage.OptionalArg(args)
			return a.call(cmd.Context(), func(ctx context.Context, agent rolloutpb.RolloutsClient) error {
				r, err := agent.Command(ctx, request)
				if err != nil {
					return err
				}
				var s canary.Status
				if err := json.Unmarshal(r.GetStatus(), &s); err != nil {
					return err
				}
				for _, warning := range s.Warnings {
					fmt.Fprintf(a.Err, "warning: %s\n", output.Sanitize(warning))
				}
				return a.show(s, output.Line("%s", confirmation(request, s)))
			})
		},
	}
	cmd.Flags().StringVar(&request.Reason, "reason", "", "the reason, for the audit trail")
	return cmd
}

func (a *app) promoteCmd() *cobra.Command {
	request := &rolloutpb.CommandRequest{Verb: "promote"}
	cmd := a.controlCmd(request, "Skip the current step, or go on without a region")
	cmd.Long = `Skip the current step without waiting for its evidence.

With --without, no step is skipped. The rollout stops waiting for the region's steps and for its
final vote. If that region is cut off and has rolled back by itself, it is overruled, and switches
to the new version when it returns.`
	cmd.Example = "  federator rollout promote shop/checkout\n  federator rollout promote shop/checkout --without eu-central"
	cmd.Flags().BoolVar(&request.Full, "full", false, "skip all remaining steps, and finish")
	cmd.Flags().StringSliceVar(&request.Without, "without", nil, "stop waiting for this REGION; repeatable")
	return cmd
}
