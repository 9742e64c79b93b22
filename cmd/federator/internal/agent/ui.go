package agent

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/replica/ui"
)

func (a *app) uiCmd() *cobra.Command {
	config := ui.Config{Dial: func(ctx context.Context) (ui.Conn, error) { return a.Connection.Connect(ctx) }}
	cmd := &cobra.Command{
		Use: "ui", Short: "Serve a live web page of the federation on this machine", Args: usage.Args(cobra.NoArgs),
		Long: `Serve a live web page of the federation on 127.0.0.1, and print its URL. The page shows
regions, traffic, services, drills, rollouts, certificates and problems.

The command connects to an agent like any other, and reconnects when the agent is lost.
The URL contains a token that is valid until you press Ctrl-C. Whoever has the URL and can
reach the port uses your role, so do not share it.`,
		Example:     "  federator ui\n  federator ui --context west --allow-changes",
		Annotations: map[string]string{usage.Formats: "text"},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := a.checkAgentServesUI(cmd.Context()); err != nil {
				return err
			}
			page, err := ui.Listen(config)
			if err != nil {
				return fmt.Errorf("%w; choose another --port", err)
			}
			fmt.Fprintln(a.Out, page.URL())
			if !config.AllowChanges {
				a.Progress("the page is read-only; pass --allow-changes to start and stop evacuations, drills and rollouts")
			}
			a.Progress("open the URL in a browser; press Ctrl-C to stop")
			return page.Run(cmd.Context())
		},
	}
	cmd.Flags().Uint16Var(&config.Port, "port", 0, "the port on 127.0.0.1 (default: a free port)")
	cmd.Flags().BoolVar(&config.AllowChanges, "allow-changes", false,
		"let the page start and stop evacuations, drills and rollouts, if your role allows it")
	return cmd
}

// checkAgentServesUI reports wrong connection flags in the terminal, before the user opens a browser.
func (a *app) checkAgentServesUI(ctx context.Context) error {
	return a.WithConn(ctx, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		stream, err := livepb.NewLiveClient(conn).WatchServices(ctx, &livepb.ServicesRequest{Limit: 1})
		if err == nil {
			_, err = stream.Recv()
		}
		return err
	})
}
