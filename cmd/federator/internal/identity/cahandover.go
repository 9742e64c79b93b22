package identity

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

// handoverLevel is the level of the waits of a handover in the status of the CA.
const handoverLevel = "handover"

func (a *app) caHandoverCmd() *cobra.Command {
	c := a.caChange("handover REGION", "Make another region the authority, so that this one can be removed")
	c.Long = `Hand the authority role over to REGION. Run the command against the present authority region.
The root moves, so certificates, pins, tokens and the spare root stay valid, and the recovery
key is not needed. Every replica must answer, and no rotation may be under way.

The command returns when every replica has followed. If it is interrupted, the handover
continues, and you can run it again to wait. For an authority region that is lost, use ca takeover.`
	c.Example = "  federator ca handover eu-central --dry-run\n  federator ca handover eu-central --context us-west"
	c.Args = usage.Args(cobra.ExactArgs(1))
	within := c.Flags().Duration("wait", 2*time.Minute, "how long to wait for every replica to follow")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *within <= 0 {
			return usage.Errorf("--wait %s: expected a time such as 2m", *within)
		}
		c.request.Region = args[0]
		return a.handOver(cmd.Context(), c, *within)
	}
	return c.Command
}

func (a *app) handOver(ctx context.Context, c *caChange, within time.Duration) error {
	to := c.request.GetRegion()
	status, err := a.caStatus(ctx)
	if err != nil {
		return err
	}
	if planOnly := c.request.GetDryRun(); planOnly || status.GetAuthorityRegion() != to {
		if _, err := a.planAndChangeCA(ctx, c); err != nil || planOnly {
			return err
		}
	}
	for deadline := time.Now().Add(within); ; {
		status, err := a.caStatus(ctx)
		pending := handoverWaits(status)
		switch {
		case err != nil: // the agent may be restarting
			pending = []string{err.Error()}
		case status.GetAuthorityRegion() != to:
			pending = append(pending, "the agent's authority region is "+status.GetAuthorityRegion())
		case len(pending) == 0:
			return a.Print(status, output.Line("region %s is the authority region, and every replica has followed", to))
		}
		if time.Now().After(deadline) || !wait.For(ctx, 500*time.Millisecond) {
			return fmt.Errorf("the handover to %s has not finished: %s. It continues in the background; "+
				"run this command again to wait for it, or see federator check", to, strings.Join(pending, "; "))
		}
	}
}

func (a *app) caStatus(ctx context.Context) (status *pb.CAStatusResponse, err error) {
	err = a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) error {
		status, err = agent.CAStatus(ctx, &pb.CAStatusRequest{})
		return err
	})
	return status, err
}

func handoverWaits(status *pb.CAStatusResponse) (waits []string) {
	for _, w := range status.GetProgress().GetWaits() {
		if w.GetLevel() == handoverLevel {
			waits = append(waits, strings.TrimPrefix(w.GetText(), handoverLevel+": "))
		}
	}
	return waits
}
