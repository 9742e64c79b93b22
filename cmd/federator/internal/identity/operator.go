package identity

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/connect"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) operatorCmd() *cobra.Command {
	cmd := usage.Parent("operator", "Manage operators and their roles")
	cmd.AddCommand(a.operatorCreateCmd(), a.operatorListCmd(), a.operatorDeleteCmd())
	return cmd
}

func (a *app) operatorCreateCmd() *cobra.Command {
	var role, dir string
	var ttl time.Duration
	cmd := a.Ask("create NAME --role ROLE", "Grant a role to an operator, and write their certificate to a directory", cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			dir = cmp.Or(dir, args[0]+".operator")
			// Create the directory first, so that no role is granted if the certificate has nowhere to go.
			if err := os.Mkdir(dir, 0o700); err != nil {
				return nil, nil, fmt.Errorf("cannot create the directory for the certificate: %w; choose another with --out", err)
			}
			r, err := enrolOperator(ctx, agent, args[0], role, ttl, dir)
			if err != nil {
				_ = os.RemoveAll(dir) // best effort; the enrolment error is reported
				return nil, nil, err
			}
			address := "HOST:PORT"
			if all := r.GetAddresses(); len(all) > 0 && all[0] != "" {
				address = all[0]
			}
			return r, func(p *output.Printer) {
				p.Line("%s may act as %s until %s; its certificate is in %s", r.GetId(), role, output.Time(r.GetNotAfter()), dir)
				p.Line("use it with: federator status --identity %s --address %s", dir, address)
			}, nil
		})
	cmd.Long = `Grant a role to an operator, and write their certificate to a directory. Repeat the command to
renew the certificate. With another role, it revokes the operator's earlier certificates.`
	cmd.Example = "  federator operator create ann --role operator --ttl 12h"
	cmd.Flags().StringVar(&role, "role", "", "viewer, operator or admin; each role includes the permissions of the previous one")
	cmd.Flags().DurationVar(&ttl, "ttl", 24*time.Hour, "the certificate's lifetime, 1m to 720h")
	cmd.Flags().StringVar(&dir, "out", "", "the directory to create; it must not exist (default NAME.operator)")
	usage.Within(cmd, "ttl", &ttl, time.Minute, 720*time.Hour)
	usage.Required(cmd, "role") // with a default, renewing an admin's certificate could demote them
	return cmd
}

// enrolOperator generates a key, gets a certificate for it, and saves both in dir. The key never leaves this machine.
func enrolOperator(ctx context.Context, agent pb.OperatorClient, name, role string, ttl time.Duration, dir string) (*pb.CreateOperatorResponse, error) {
	source, err := identity.OpenSource(dir)
	if err != nil {
		return nil, err
	}
	s, err := agent.Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return nil, err
	}
	csr, err := source.Request(identity.OperatorID(s.GetTrustDomain(), name), nil, nil)
	if err != nil {
		return nil, err
	}
	r, err := agent.CreateOperator(ctx, &pb.CreateOperatorRequest{Name: name, Role: role, Csr: csr, Ttl: durationpb.New(ttl)})
	if err != nil {
		return nil, err
	}
	return r, connect.SaveOperator(dir, source, r)
}

func (a *app) operatorListCmd() *cobra.Command {
	return cli.List(a.App, "list", "List the operators and their roles", cobra.NoArgs, pb.OperatorClient.ListOperators,
		func([]string) *pb.ListOperatorsRequest { return &pb.ListOperatorsRequest{Page: &pb.Page{}} },
		func(p *output.Printer, r *pb.ListOperatorsResponse) {
			p.Heading("OPERATOR", "ROLE", "GRANTED", "IN", "BY")
			for _, o := range r.GetOperators() {
				p.Row(o.GetName(), o.GetRole(), output.Time(o.GetMeta().GetWritten()), o.GetMeta().GetRegion(), o.GetMeta().GetActor())
			}
		})
}

func (a *app) operatorDeleteCmd() *cobra.Command {
	return a.Ask("delete NAME", "Revoke an operator's role", cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			r, err := agent.DeleteOperator(ctx, &pb.DeleteOperatorRequest{Name: args[0]})
			return r, output.Line("operator %s is deleted", args[0]), err
		})
}
