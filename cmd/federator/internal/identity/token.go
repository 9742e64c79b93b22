package identity

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) tokenCmd() *cobra.Command {
	cmd := usage.Parent("token", "Manage the tokens with which replicas join")
	cmd.AddCommand(a.tokenCreateCmd(), a.tokenListCmd(), a.tokenRevokeCmd())
	return cmd
}

func (a *app) tokenCreateCmd() *cobra.Command {
	var ttl time.Duration
	request := &pb.CreateTokenRequest{}
	cmd := a.Ask("create", "Print a single-use token with which one replica can join", cobra.NoArgs,
		func(ctx context.Context, agent pb.OperatorClient, _ []string) (proto.Message, output.Show, error) {
			request.Ttl = durationpb.New(ttl)
			r, err := agent.CreateToken(ctx, request)
			return r, output.Line("%s", r.GetToken()), err
		})
	cmd.Flags().DurationVar(&ttl, "ttl", time.Hour, "how long the token is valid, 1m to 24h")
	usage.Within(cmd, "ttl", &ttl, time.Minute, 24*time.Hour)
	cmd.Flags().StringVar(&request.Region, "region", "", "restrict the token to this region")
	cmd.Flags().StringVar(&request.Cluster, "cluster", "", "restrict the token to this cluster")
	cmd.Flags().StringVar(&request.Description, "description", "", "a note about the token's purpose")
	return cmd
}

func (a *app) tokenListCmd() *cobra.Command {
	return cli.List(a.App, "list", "List this region's tokens, without their secrets", cobra.NoArgs, pb.OperatorClient.ListTokens,
		func([]string) *pb.ListTokensRequest { return &pb.ListTokensRequest{Page: &pb.Page{}} },
		func(p *output.Printer, r *pb.ListTokensResponse) {
			p.Heading("ID", "STATE", "EXPIRES", "CREATED", "BY", "FOR", "USED BY", "DESCRIPTION")
			for _, t := range r.GetTokens() {
				scope := t.GetRegion()
				if t.GetCluster() != "" {
					scope += "/" + t.GetCluster()
				}
				p.Row(t.GetId(), t.GetState(), output.Time(t.GetExpires()), output.Time(t.GetCreated()), t.GetCreatedBy(),
					cmp.Or(scope, "any"), t.GetUsedBy(), t.GetDescription())
			}
		})
}

func (a *app) tokenRevokeCmd() *cobra.Command {
	return a.Ask("delete ID", "Revoke a token", cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			r, err := agent.RevokeToken(ctx, &pb.RevokeTokenRequest{Id: args[0]})
			return r, output.Line("token %s is revoked", args[0]), err
		})
}
