package cli

import (
	"context"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pages"
	"github.com/federator/federator/internal/api/pb"
)

// List returns a command that runs [PrintList]. request builds the request for the first page.
func List[Request pages.Request, Page output.Listing](a *App, use, short string, args cobra.PositionalArgs,
	call func(pb.OperatorClient, context.Context, Request, ...grpc.CallOption) (Page, error),
	request func(args []string) Request, text func(*output.Printer, Page),
) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: usage.Args(args),
		RunE: func(cmd *cobra.Command, args []string) error {
			return PrintList(cmd.Context(), a, call, request(args), text)
		},
	}
}

// PrintList prints a list page by page, so that it is never all in memory. call is the RPC, such as pb.OperatorClient.Services,
// and text prints one page as text.
func PrintList[Request pages.Request, Page output.Listing](ctx context.Context, a *App,
	call func(pb.OperatorClient, context.Context, Request, ...grpc.CallOption) (Page, error),
	request Request, text func(*output.Printer, Page),
) error {
	dialCtx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	return a.Dial(dialCtx, func(conn grpc.ClientConnInterface) error {
		agent := pb.NewOperatorClient(conn)
		p, encoder := output.NewPrinter(a.Out), output.NewListEncoder(a.Out, a.Format)
		// Each page has its own timeout, because a pager can block the output for a long time.
		fetchPage := func(ctx context.Context, r Request, o ...grpc.CallOption) (Page, error) {
			ctx, cancel := context.WithTimeout(ctx, a.Timeout)
			defer cancel()
			return call(agent, ctx, r, o...)
		}
		return pages.Each(ctx, request, fetchPage, func(page Page, last bool) error {
			if a.MachineReadable() {
				return encoder.Write(page, last)
			}
			text(p, page)
			if last {
				return p.End()
			}
			return p.Flush()
		})
	})
}
