package identity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pages"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/machinetoken"
)

func (a *app) svidTokenCmd() *cobra.Command {
	cmd := usage.Parent("token", "Manage machine tokens, which give an identity to a machine or a group of machines")
	cmd.AddCommand(a.svidTokenCreateCmd(),
		cli.List(a.App, "list", "List the machine tokens, without their secrets", cobra.NoArgs, pb.OperatorClient.ListMachineTokens,
			func([]string) *pb.ListMachineTokensRequest { return &pb.ListMachineTokensRequest{Page: &pb.Page{}} },
			func(p *output.Printer, r *pb.ListMachineTokensResponse) {
				p.Heading("ID", "WORKLOAD", "REGION", "STATE", "REDEEM BY", "USED FROM", "MAY REGISTER", "DESCRIPTION")
				for _, t := range r.GetTokens() {
					p.Row(t.GetId(), t.GetWorkload(), t.GetMeta().GetRegion(), t.GetState(), output.Time(t.GetExpires()),
						t.GetUsedFrom(), describeRegistrationScope(t), t.GetDescription())
				}
			}),
		a.svidTokenDeleteCmd())
	return cmd
}

func (a *app) svidTokenDeleteCmd() *cobra.Command {
	const short = "Revoke a token, or one machine of a group, so that it can no longer register or renew certificates"
	var yes, force bool
	cmd := a.Ask("delete ID[/KEY]", short, cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			target := strings.TrimPrefix(args[0], "machine/") // "federator endpoints" prints the ID with this prefix
			id, key, isMachine := strings.Cut(target, "/")
			if isMachine && !force {
				if err := requireRegistered(ctx, agent, id, key); err != nil {
					return nil, nil, err
				}
			}
			r, err := agent.RevokeMachineToken(ctx, &pb.RevokeTokenRequest{Id: target})
			if isMachine {
				return r, output.Line("the key %s is revoked; its machine's current certificate stays valid until it expires. "+
					"The other machines of token %s keep working, but new machines need a new token.", key, id), err
			}
			return r, output.Line("token %s is revoked; the current certificates of its machines stay valid until they expire", target), err
		})
	cmd.Long = `Revoke a token. Its machines can no longer renew certificates, and their endpoints are withdrawn.

With ID/KEY, revoke only one machine of a group. "federator endpoints" shows that text as the
origin of the machine's endpoints. New machines can then no longer redeem the token, because
the revoked machine knows it too.`
	cmd.Flags().BoolVar(&force, "force", false, "revoke a key that no endpoint has; a mistyped one then revokes no machine, but still closes the token")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.PreRunE = func(_ *cobra.Command, args []string) error {
		effect := "The endpoints of all its machines are withdrawn until those get a new token."
		if id, _, isMachine := strings.Cut(strings.TrimPrefix(args[0], "machine/"), "/"); isMachine {
			effect = "That machine's endpoints are withdrawn. The others keep working, but no new machine can redeem token " + id + "."
		}
		return a.Confirm(yes, "Permanently revoke "+args[0]+"? "+effect)
	}
	return cmd
}

// requireRegistered refuses a key that no endpoint has. Replicas keep no list of a group's machines, so they would accept a mistyped one.
func requireRegistered(ctx context.Context, agent pb.OperatorClient, token, key string) error {
	short := len(machinetoken.ShortKey([32]byte{}))
	if len(key) < short {
		return nil // the agent explains the form of a key
	}
	origin := "machine/" + token + "/" + strings.ToLower(key[:short])
	found := false
	search := func(page *pb.EndpointsResponse, _ bool) error {
		found = found || slices.ContainsFunc(page.GetEndpoints(), func(e *pb.EndpointInfo) bool { return e.GetOrigin() == origin })
		return nil
	}
	err := pages.Each(ctx, &pb.ServicesRequest{Page: &pb.Page{}}, agent.Services, func(page *pb.ServicesResponse, _ bool) (err error) {
		for _, s := range page.GetServices() {
			if !found && err == nil {
				err = pages.Each(ctx, &pb.EndpointsRequest{Service: s.GetName(), Page: &pb.Page{}}, agent.Endpoints, search)
			}
		}
		return err
	})
	if err != nil || found {
		return err
	}
	return fmt.Errorf("nothing was revoked, because no endpoint has the origin %s; check the ID and the key for a typo. "+
		`A machine that is stopped or only calls others has no endpoint. If the replicas' logs have this key after `+
		`"a machine got its certificate", pass --force`, origin)
}

func (a *app) svidTokenCreateCmd() *cobra.Command {
	var ttl time.Duration
	request := &pb.CreateMachineTokenRequest{}
	cmd := a.Ask("create NAMESPACE/ACCOUNT", "Print a token that machines redeem for the identity of a workload", cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			request.Workload, request.Ttl = args[0], durationpb.New(ttl)
			r, err := agent.CreateMachineToken(ctx, request)
			return r, output.Line("%s", r.GetToken()), err
		})
	cmd.Example = `  federator svid token create shop/db > token
  federator svid fetch --join token --state /var/lib/federator-db --out /run/svid --renew   # on the machine

  # for an autoscaling group whose machines register a service
  federator svid token create shop/checkout --service shop/checkout --cidr 10.1.0.0/16 --machines 50 --ttl 2160h > token`
	flags := cmd.Flags()
	flags.DurationVar(&ttl, "ttl", time.Hour, "how long the token can be redeemed, 1m to 24h, or up to 8784h with --machines")
	flags.StringVar(&request.Description, "description", "", "a note about the machine that the token is for")
	flags.StringSliceVar(&request.Services, "service", nil, "a service that the machines may register, as NAMESPACE/NAME or NAMESPACE/*; repeatable")
	flags.StringSliceVar(&request.Cidrs, "cidr", nil, "a range of addresses that the machines may register, such as 10.1.0.0/16; repeatable")
	flags.StringVar(&request.Cluster, "cluster", "", "the cluster of the machines' endpoints (default: the agent's cluster)")
	flags.Uint32Var(&request.Machines, "machines", 0, "let a group of machines redeem the token, and this many be registered at a time")
	usage.Before(cmd, func() error { return checkTokenFlags(cmd, request, ttl) })
	return cmd
}

func checkTokenFlags(cmd *cobra.Command, r *pb.CreateMachineTokenRequest, ttl time.Duration) error {
	maxTTL := 24 * time.Hour
	if r.GetMachines() > 0 {
		maxTTL = machinetoken.MaxGroupTTL
	}
	hasServices := len(r.GetServices()) > 0
	switch {
	case ttl < time.Minute || ttl > maxTTL:
		return fmt.Errorf("--ttl %s: expected 1m to %s; see %s --help", ttl, output.Duration(maxTTL), cmd.CommandPath())
	case cmd.Flags().Changed("machines") && (r.GetMachines() == 0 || r.GetMachines() > machinetoken.MaxMachines):
		return fmt.Errorf("--machines %d: expected 1 to %d", r.GetMachines(), machinetoken.MaxMachines)
	case hasServices && len(r.GetCidrs()) == 0:
		return errors.New("--service needs --cidr: the addresses that the machines may register, such as 10.1.0.0/16")
	case !hasServices && (len(r.GetCidrs()) > 0 || r.GetCluster() != ""):
		return errors.New("--cidr and --cluster need --service: the services that the machines may register")
	}
	return nil
}

func describeRegistrationScope(t *pb.MachineTokenInfo) string {
	if len(t.GetServices()) == 0 {
		return ""
	}
	text := fmt.Sprintf("%s in %s from %s", strings.Join(t.GetServices(), ","), t.GetCluster(), strings.Join(t.GetCidrs(), ","))
	if t.GetMachines() > 0 {
		text += fmt.Sprintf(", %d at a time", t.GetMachines())
	}
	return text
}
