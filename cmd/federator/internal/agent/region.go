package agent

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pages"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/regionpb"
	"github.com/federator/federator/internal/brief"
)

func (a *app) regionCmd() *cobra.Command {
	cmd := usage.Parent("region", "List, trust, delete and recover regions, and move their leadership")
	cmd.AddCommand(a.regionListCmd(), a.regionTrustCmd(), a.regionTransferCmd(), a.regionRemoveCmd(), a.regionRecoverCmd(), a.regionLocateCmd())
	return cmd
}

func (a *app) regionListCmd() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the regions and their reachability", Args: usage.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return ListRegions(cmd.Context(), a.App) },
	}
}

// ListRegions prints the regions and their reachability.
func ListRegions(ctx context.Context, a *cli.App) error {
	return a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) error {
		status, err := agent.Status(ctx, &pb.StatusRequest{})
		if err != nil {
			return err
		}
		return printRegions(a, status)
	})
}

func printRegions(a *cli.App, status *pb.StatusResponse) (err error) {
	if !a.MachineReadable() {
		return a.Print(status, func(p *output.Printer) { showRegions(p, status.GetRegions()) })
	}
	regions := make([]json.RawMessage, len(status.GetRegions()))
	for i, r := range status.GetRegions() {
		if regions[i], err = output.MessageJSON(r); err != nil {
			return err
		}
	}
	return a.PrintData(map[string]any{"regions": regions})
}

func (a *app) regionRemoveCmd() *cobra.Command {
	request := &pb.RemoveRegionRequest{}
	cmd := a.Ask("delete REGION", "Permanently remove a region from the federation", cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			request.Region = args[0]
			r, err := agent.RemoveRegion(ctx, request)
			return r, output.Line("region %s, epoch %d, is removed", r.GetRegion().GetName(), r.GetRegion().GetEpoch()), err
		})
	cmd.Long = `Permanently remove a region from the federation. To return, it must join again.

The command first warns of what goes with the region: its applied services, the operator
certificates that it has issued, and the writes that no other region has received.

A majority of the other regions must approve. A region approves automatically while it
cannot reach REGION, or for one hour after an admin runs this command there with --force.

The root is then replaced, so that workloads refuse the region's certificates within 36 hours.
"federator check" shows the progress.`
	cmd.Flags().BoolVar(&request.Force, "force", false, "approve even if REGION still answers; in the authority region, also proceed without unreachable regions")
	var yes bool
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		err := a.WithConn(cmd.Context(), func(ctx context.Context, conn grpc.ClientConnInterface) error {
			loss, err := regionpb.NewRecoveryClient(conn).DescribeLoss(ctx, &regionpb.DescribeLossRequest{Region: args[0]})
			var applied []string
			if loss.GetAppliedServices() > 0 {
				applied = appliedServices(ctx, pb.NewOperatorClient(conn), args[0])
			}
			for _, warning := range lossWarnings(args[0], loss, applied, err) {
				a.Progress("warning: " + warning)
			}
			return nil
		})
		if err != nil {
			return err
		}
		return a.Confirm(yes, "Permanently remove region "+args[0]+"? To return, it must join again with empty data directories.")
	}
	return cmd
}

// appliedServices names the services that were applied in a region. It ignores errors, because the warning has their number anyway.
func appliedServices(ctx context.Context, agent pb.OperatorClient, region string) (names []string) {
	isApplied := func(b *pb.BackendSummary) bool { return b.GetRegion() == region && b.GetSource() == catalog.SourceAPI }
	_ = pages.Each(ctx, &pb.ServicesRequest{Region: region}, agent.Services, func(page *pb.ServicesResponse, _ bool) error {
		for _, s := range page.GetServices() {
			if slices.ContainsFunc(s.GetBackends(), isApplied) {
				names = append(names, s.GetName())
			}
		}
		return nil
	})
	return names
}

// lossWarnings says what the deletion of a region discards. err is that of the question, which release 0.8 does not know.
func lossWarnings(region string, loss *regionpb.DescribeLossResponse, applied []string, err error) []string {
	if status.Code(err) == codes.NotFound { // the deletion itself deals with an unknown name
		return nil
	}
	warnings := []string{"the operator certificates that region " + region + " has issued stop working; " +
		"to replace one, run in another region: federator operator create NAME --role ROLE"}
	if err != nil {
		return append(warnings, "cannot tell whether region "+region+" has writes that no other region has: "+status.Convert(err).Message())
	}
	if names := loss.GetObjects(); len(names) > 0 {
		warnings = append(warnings, "no other region stores the last write of these objects, which is discarded: "+brief.List(names, 50))
	}
	if n := int(loss.GetAppliedServices()); n > 0 {
		warnings = append(warnings, strings.TrimSuffix("region "+region+" is deleted with its "+brief.Count(n, "applied service")+": "+
			brief.List(applied, 20), ": "))
	}
	if loss.GetStale() {
		since := "the connected replica started"
		if at := loss.GetLastHeard(); at != nil {
			since = at.AsTime().Format(time.RFC3339)
		}
		warnings = append(warnings, "nothing has arrived from region "+region+" since "+since+", and any later write there is discarded; "+
			"to print the objects of its backup, run: federator get KIND --from-backup FILE --key-file KEY")
	}
	return warnings
}

func (a *app) regionLocateCmd() *cobra.Command {
	return &cobra.Command{
		Use: "locate HOST:PORT", Short: "Tell a restored region where the other regions are", Args: usage.Args(cobra.ExactArgs(1)),
		Long: `Run this on a replica that was restored at a new address, if no other region is still at an
address in its backup. Pass the peer address of a replica of the authority region, or of any
other region if the authority region was restored.`,
		Example: "  federator region locate 10.2.0.5:7443",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.WithConn(cmd.Context(), func(ctx context.Context, conn grpc.ClientConnInterface) error {
				r, err := regionpb.NewRecoveryClient(conn).Locate(ctx, &regionpb.LocateRequest{Address: args[0]})
				if err != nil {
					return err
				}
				return a.Print(r, output.Line("found replica %s of region %s; federator check shows when both regions have caught up", r.GetReplica(), r.GetRegion()))
			})
		},
	}
}

func (a *app) regionTransferCmd() *cobra.Command {
	return &cobra.Command{
		Use: "transfer-leadership [REPLICA]", Short: "Make another voter the Raft leader of this region", Args: usage.Args(cobra.MaximumNArgs(1)),
		Long: `Make another voter the Raft leader of the connected replica's region, for example before
maintenance of the leader's machine. The command returns when the new leader accepts writes.

Without REPLICA, it chooses a working voter, and avoids the connected replica.`,
		Example: "  federator region transfer-leadership\n  federator region transfer-leadership west-b",
		RunE: func(cmd *cobra.Command, args []string) error {
			request := &regionpb.TransferRequest{}
			if len(args) == 1 {
				request.To = args[0]
			}
			return a.WithConn(cmd.Context(), func(ctx context.Context, conn grpc.ClientConnInterface) error {
				r, err := regionpb.NewLeadershipClient(conn).Transfer(ctx, request)
				if err != nil {
					return err
				}
				if r.GetLeader() == r.GetPreviousLeader() {
					return a.Print(r, output.Line("replica %s already leads region %s", r.GetLeader(), r.GetRegion()))
				}
				return a.Print(r, output.Line("replica %s now leads region %s, in place of %s", r.GetLeader(), r.GetRegion(), r.GetPreviousLeader()))
			})
		},
	}
}
