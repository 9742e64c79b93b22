package identity

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) keyringCmd() *cobra.Command {
	cmd := usage.Parent("keyring", "Manage the keys that encrypt gossip")
	rotate := &pb.RotateKeyringRequest{}
	rotateCmd := a.Ask("rotate", "Rotate the gossip key; run it in the authority region", cobra.NoArgs,
		func(ctx context.Context, agent pb.OperatorClient, _ []string) (proto.Message, output.Show, error) {
			r, err := agent.RotateKeyring(ctx, rotate)
			return r, func(p *output.Printer) {
				showKeyring(p, r)
				p.Line("the rotation continues in the background; follow it with: federator keyring status")
			}, err
		})
	rotateCmd.Long = `Create a new gossip key. The old key is retired once every replica has the new one.
Run the command against a replica of the authority region.`
	rotateCmd.Flags().StringSliceVar(&rotate.Without, "without", nil, "retire the old key without waiting for these regions")
	cmd.AddCommand(rotateCmd, a.Ask("status", "Show the keys' fingerprints, and the regions that a rotation waits for", cobra.NoArgs,
		func(ctx context.Context, agent pb.OperatorClient, _ []string) (proto.Message, output.Show, error) {
			r, err := agent.KeyringStatus(ctx, &pb.KeyringStatusRequest{})
			return r, func(p *output.Printer) { showKeyring(p, r) }, err
		}))
	return cmd
}

func showKeyring(p *output.Printer, r *pb.KeyringStatusResponse) {
	p.Row("KEY", "PRIMARY")
	for _, k := range r.GetKeys() {
		p.Row(k.GetFingerprint(), output.Yes(k.GetPrimary()))
	}
	p.Gap()
	p.Line("version %d; waiting for: %s", r.GetVersion(), cmp.Or(strings.Join(r.GetWaitingFor(), ", "), "nobody"))
}
