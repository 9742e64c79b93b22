package agent

import (
	"fmt"
	"net"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/connect"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/kube/laptop"
)

// dialStdioCmd lets a command with --context reach an agent. That command runs it in a replica's pod, as "kubectl exec" would.
func (a *app) dialStdioCmd() *cobra.Command {
	return &cobra.Command{
		Use: "dial-stdio", Short: "Copy between the agent's socket and standard input and output",
		Hidden: true, Annotations: usage.WithLocal(nil), Args: usage.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var d net.Dialer
			socket, err := d.DialContext(cmd.Context(), "unix", a.Connection.Socket)
			if err != nil {
				return fmt.Errorf("%w on %s: %w", connect.ErrUnreachable, &a.Connection, err)
			}
			defer socket.Close()
			return laptop.Greet(a.In, a.Out, socket) // writes a greeting, and then copies in both directions
		},
	}
}
