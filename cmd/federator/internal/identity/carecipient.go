package identity

import (
	"context"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/regionpb"
)

func (a *app) caRecipientCmd() *cobra.Command {
	var keyFile string
	cmd := &cobra.Command{
		Use: "recipient", Short: "Show the public half of the recovery key", Args: usage.Args(cobra.NoArgs),
		Long: `Show the recovery recipient: the public half of the trust domain's recovery key, to which
backups and the spare root are encrypted. With --key-file, show the recipient of the key in
that file instead, without an agent. If the two are equal, the file has the right key.`,
		Example: "  federator ca recipient\n  federator ca recipient --key-file recovery.key",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if keyFile != "" {
				key, err := a.readSealKey(keyFile)
				if err != nil {
					return err
				}
				return a.printRecipient(&regionpb.GetRecipientResponse{RecoveryRecipient: key.Recipient()})
			}
			return a.WithConn(cmd.Context(), func(ctx context.Context, conn grpc.ClientConnInterface) error {
				answer, err := regionpb.NewRecoveryClient(conn).GetRecipient(ctx, &regionpb.GetRecipientRequest{})
				if err != nil {
					return err
				}
				return a.printRecipient(answer)
			})
		},
	}
	cmd.Flags().StringVar(&keyFile, "key-file", "", "show the recipient of the key in this file, or - for standard input")
	return cmd
}

func (a *app) printRecipient(answer *regionpb.GetRecipientResponse) error {
	return a.Print(answer, output.Line("%s", answer.GetRecoveryRecipient()))
}
