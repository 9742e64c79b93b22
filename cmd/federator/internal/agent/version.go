package agent

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica/operator"
)

func (a *app) versionCmd() *cobra.Command {
	var ofAgent bool
	cmd := &cobra.Command{
		Use: "version", Short: "Print the version of this program, or of the agent", Args: usage.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !ofAgent {
				return ShowOwnVersion(a.App)
			}
			return a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) error {
				v, err := agent.Version(ctx, &pb.VersionRequest{})
				if err != nil {
					return err
				}
				return a.Print(v, func(p *output.Printer) { showVersion(p, v) })
			})
		},
	}
	cmd.Flags().BoolVar(&ofAgent, "agent", false, "print the agent's version and protocols instead")
	return cmd
}

// ShowOwnVersion prints the version of this program.
func ShowOwnVersion(a *cli.App) error {
	own := operator.ProgramVersion()
	return a.Print(own, func(p *output.Printer) { showVersion(p, own) })
}

func showVersion(p *output.Printer, v *pb.VersionResponse) {
	p.Line("federator\t%s", v.GetVersion())
	p.Line("commit\t%s", cmp.Or(v.GetCommit(), "not recorded in this build"))
	p.Line("built with\t%s for %s", v.GetGoVersion(), v.GetPlatform())
	if v.GetMaxProtocol() > 0 {
		p.Line("protocol\t%d, understands %d to %d", v.GetProtocol(), v.GetMinProtocol(), v.GetMaxProtocol())
	}
	if inUse := v.GetProtocolInUse(); inUse > 0 {
		may := "can still"
		if inUse > raftprotocol.OldestPeer {
			may = "can no longer"
		}
		p.Line("in use\tprotocol %d; the region %s run release %s", inUse, may, raftprotocol.OldestPeerRelease)
	}
}
