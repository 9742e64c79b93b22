package cli

import (
	"context"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pages"
	"github.com/federator/federator/peering/pb"
)

// List returns a command that prints a list page by page, so that neither the agent nor the
// command holds all of it in memory. request builds the request for the first page.
func List[Q pages.Request, A output.Listing](a *App, use, short string, args cobra.PositionalArgs,
	call func(pb.OperatorClient, context.Context, Q, ...grpc.CallOption) (A, error), request func(args []string) Q, text func(*output.Printer, A),
) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: usage.Args(args),
		RunE: func(cmd *cobra.Command, args []string) error {
			opening, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
			defer cancel()
			return a.Dial(opening, func(conn grpc.ClientConnInterface) error {
				agent := pb.NewOperatorClient(conn)
				p, object := output.NewPrinter(a.Out), output.NewListEncoder(a.Out, a.Format)
				// Each page has its own timeout, because a pager can block the output for a long time.
				ask := func(ctx context.Context, r Q, o ...grpc.CallOption) (A, error) {
					ctx, cancel := context.WithTimeout(ctx, a.Timeout)
					defer cancel()
					return call(agent, ctx, r, o...)
				}
				return pages.Each(cmd.Context(), request(args), ask, func(part A, last bool) error {
					if a.MachineReadable() {
						return object.Write(part, last)
					}
					text(p, part)
					if last {
						return p.End()
					}
					return p.Flush()
				})
			})
		},
	}
}
