package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
)

// Call connects to the agent, calls use within --timeout, and closes the connection.
func (a *App) Call(ctx context.Context, use func(context.Context, pb.OperatorClient) error) error {
	return a.WithConn(ctx, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		return use(ctx, pb.NewOperatorClient(conn))
	})
}

// WithConn is like [App.Call], for the agent's other gRPC services.
func (a *App) WithConn(ctx context.Context, use func(context.Context, grpc.ClientConnInterface) error) error {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	return a.Dial(ctx, func(conn grpc.ClientConnInterface) error { return use(ctx, conn) })
}

// Dial connects to the agent, calls use, and closes the connection. Unlike [App.Call], it sets no deadline.
func (a *App) Dial(dialCtx context.Context, use func(grpc.ClientConnInterface) error) error {
	if a.Timeout <= 0 {
		return usage.Errorf("--timeout %s: expected a time such as 30s", a.Timeout)
	}
	a.Connection.AwaitStart(dialCtx)
	conn, err := a.Connection.Connect(dialCtx)
	if err != nil {
		return err
	}
	err = use(staleWarner{conn, a})
	closeErr := conn.Close()
	if err == nil {
		err = closeErr
	}
	return a.Connection.Explain(err)
}

// requestFunc makes one request, and returns the response and a function that prints it as text.
type requestFunc func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error)

// Ask returns a command that makes one request and prints the response in the output format.
func (a *App) Ask(use, short string, args cobra.PositionalArgs, request requestFunc) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: usage.Args(args),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) error {
				message, text, err := request(ctx, agent, args)
				if err != nil {
					return err
				}
				return a.Print(message, text)
			})
		},
	}
}

// RequireContext makes it a usage error to omit --context. meaning says which cluster it selects.
func (a *App) RequireContext(cmd *cobra.Command, meaning string) {
	usage.Before(cmd, func() error {
		if len(a.Connection.Contexts) == 0 {
			return fmt.Errorf("--context is missing: %s; see %s --help", meaning, cmd.CommandPath())
		}
		return nil
	})
}

// WarnOfUnknownGateway warns if the agent knows no Gateway NAMESPACE/NAME. That is not an error, because the Gateway may be
// applied later, or be in another cluster.
func (a *App) WarnOfUnknownGateway(ctx context.Context, conn grpc.ClientConnInterface, name string) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	_, err := kindspb.NewObjectsClient(conn).List(ctx, &kindspb.ListRequest{Kind: "Gateway", Name: name, FromClusters: true})
	if status.Code(err) == codes.NotFound {
		a.Progress("warning: the agent knows no Gateway " + name + "; compare the name with: federator get gateways")
	}
}
