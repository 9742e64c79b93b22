package service

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) exportRuleCmd() *cobra.Command {
	cmd := usage.Parent("export-rule", "Restrict which clusters may export a service")
	cmd.Long = `Restrict which clusters may export a service. A cluster may export a service if no rule
matches the service, or if a matching rule allows the cluster. Every region enforces
the rules. To change them, write an ExportRule and run "federator apply -f FILE".`
	cmd.AddCommand(a.exportRuleCheckCmd())
	return cmd
}

func (a *app) exportRuleCheckCmd() *cobra.Command {
	var cluster string
	cmd := &cobra.Command{
		Use: "check NAMESPACE/NAME --cluster CLUSTER", Args: usage.Args(cobra.ExactArgs(1)),
		Short: "Test whether a cluster may export a service",
		Long: `Test whether a cluster may export a service, and show the rules that apply.
The exit code is 3 if the export is refused.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) error {
				r, err := agent.CheckExport(ctx, &pb.CheckExportRequest{Service: args[0], Cluster: cluster})
				if err != nil {
					return err
				}
				if err := a.Print(r, func(p *output.Printer) { showExportCheck(p, r) }); err != nil || r.GetAllowed() {
					return err
				}
				return cli.ErrProblems
			})
		},
	}
	cmd.Flags().StringVar(&cluster, "cluster", "", "cluster to test; it does not have to be a member yet")
	usage.Required(cmd, "cluster")
	return cmd
}

func showExportCheck(p *output.Printer, r *pb.CheckExportResponse) {
	matching, allowing := strings.Join(r.GetNaming(), ", "), strings.Join(r.GetAllowing(), ", ")
	switch {
	case matching == "":
		p.Line("allowed: no export rule names %s", r.GetService())
	case r.GetAllowed():
		p.Line("allowed by %s, of the rules that name %s: %s", allowing, r.GetService(), matching)
	default:
		p.Line("REFUSED: none of the rules that name %s allows cluster %s: %s", r.GetService(), r.GetCluster(), matching)
	}
	if r.GetRegion() == "" {
		p.Line("cluster %s is not known yet; rules that allow its region were not considered", r.GetCluster())
	}
	if r.GetExported() && !r.GetAllowed() {
		p.Line("the cluster exports the service now, but the export is ignored")
	}
}
