package drill

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/evacuationpb"
)

func (a *app) failbackCmd() *cobra.Command {
	var service string
	cmd := &cobra.Command{
		Use:   "failback [REGION[/ZONE]]",
		Short: "Let traffic return to a locality that has recovered",
		Args:  usage.Args(cobra.MaximumNArgs(1)),
		Long: `A ResolutionPolicy with "failback" keeps traffic away from a locality that has failed, for some
time or until you run this command. The traffic then returns in all regions, with the policy's
ramp. The next failure is held again.

Without REGION, the command lists the localities that are held.`,
		Example: "  federator failback\n  federator failback us-west --service shop/checkout",
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) == 0 && service != "":
				return usage.Errorf("REGION is missing: the region or zone to which the traffic should return")
			case len(args) == 0, args[0] == "list" && service == "": // with a flag, "list" is a region
				return a.WithConn(cmd.Context(), a.listHolds)
			}
			scope, err := parseScope(args[0], "", service)
			if err != nil {
				return err
			}
			return a.WithConn(cmd.Context(), func(ctx context.Context, conn grpc.ClientConnInterface) error {
				r, err := evacuationpb.NewFailbackClient(conn).Release(ctx, scopeMessage(scope))
				if err != nil {
					return err
				}
				return a.Print(r, func(p *output.Printer) { showReleased(p, r.GetHolds()) })
			})
		},
	}
	cmd.Flags().StringVar(&service, "service", "", "release only this service, as NAMESPACE/NAME")
	return cmd
}

func (a *app) listHolds(ctx context.Context, conn grpc.ClientConnInterface) error {
	r, err := evacuationpb.NewFailbackClient(conn).ListHolds(ctx, &evacuationpb.ListHoldsRequest{})
	if err != nil {
		return err
	}
	return a.Print(r, func(p *output.Printer) {
		p.Row("HELD", "STATE", "FAILED", "RETURNS", "CLIENTS IN", "SERVICES")
		for _, h := range r.GetHolds() {
			p.Row(h.GetLocality(), h.GetState(), output.Time(h.GetFailed()), output.Time(h.GetUntil()),
				strings.Join(h.GetClientRegions(), ","), heldServices(h))
		}
	})
}

func showReleased(p *output.Printer, holds []*evacuationpb.Hold) {
	for _, h := range holds {
		if h.GetState() == "failing" {
			p.Line("%s is still failing; the traffic of %s returns as soon as it recovers", h.GetLocality(), heldServices(h))
		} else {
			p.Line("the traffic of %s returns to %s", heldServices(h), h.GetLocality())
		}
	}
}

func heldServices(h *evacuationpb.Hold) string {
	const maxNamed = 3
	text := strings.Join(h.GetServices()[:min(maxNamed, len(h.GetServices()))], ", ")
	if h.GetServiceCount() > maxNamed {
		text += fmt.Sprintf(" and %d more", h.GetServiceCount()-maxNamed)
	}
	return text
}
