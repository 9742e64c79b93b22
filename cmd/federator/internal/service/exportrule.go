package service

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog/rulefile"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) exportRuleCmd() *cobra.Command {
	cmd := usage.Parent("export-rule", "Restrict which clusters may export a service")
	cmd.Long = `Restrict which clusters may export a service. A cluster may export a service if no rule
matches the service, or if a matching rule allows the cluster. Every region enforces
the rules.`
	cmd.AddCommand(a.exportRuleApplyCmd(), a.exportRuleListCmd(), a.exportRuleGetCmd(), a.exportRuleDeleteCmd(), a.exportRuleCheckCmd())
	return cmd
}

func (a *app) exportRuleApplyCmd() *cobra.Command {
	var path string
	var dryRun, force bool
	cmd := &cobra.Command{
		Use: "apply FILE", Short: "Create or update the export rules in a file",
		Example: `  federator export-rule apply --dry-run -f - <<END
  kind: ExportRule
  name: payments
  spec:
    services: [payments/*]
    clusters: [us-1, region:eu-central]
  END`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			rules, err := cli.ReadDocuments(a.App, path, rulefile.Parse)
			if err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) error {
				return a.applyExportRules(ctx, agent, rules, dryRun, force)
			})
		},
	}
	usage.FromFile(cmd, &path)
	exportRuleFlags(cmd, &dryRun, &force)
	return cmd
}

func exportRuleFlags(cmd *cobra.Command, dryRun, force *bool) {
	cmd.Flags().BoolVar(dryRun, "dry-run", false, "show which exports would be refused or allowed again, and change nothing")
	cmd.Flags().BoolVar(force, "force", false, "proceed even if this refuses existing exports; recorded in the audit log")
}

func (a *app) applyExportRules(ctx context.Context, agent pb.OperatorClient, rules []rulefile.Named, dryRun, force bool) error {
	request := &pb.ApplyExportRulesRequest{DryRun: dryRun, Force: force}
	for _, r := range rules {
		spec, err := json.Marshal(r.Spec)
		if err != nil {
			return err
		}
		request.Rules = append(request.Rules, &pb.ExportRuleInfo{Name: r.Name, Spec: spec})
	}
	r, err := agent.ApplyExportRules(ctx, request)
	if err != nil {
		return a.Connection.ExplainFileError(err)
	}
	return a.Print(r, func(p *output.Printer) {
		for _, change := range r.GetRules() {
			p.Line("export rule %s %s", change.GetName(), change.GetAction())
			for _, w := range change.GetWarnings() {
				p.Line("  warning: %s", w)
			}
		}
		showExports(p, r.GetTakesAway(), r.GetGivesBack())
		if dryRun {
			p.Gap()
			p.Line("This was a dry run. Nothing was changed.")
		}
	})
}

// showExports prints the exports that a rule change refuses or allows again.
func showExports(p *output.Printer, taken, restored []*pb.RefusedExport) {
	if len(taken)+len(restored) == 0 {
		return
	}
	p.Gap()
	p.Row("EXPORT", "SERVICE", "CLUSTER", "REGION", "ENDPOINTS", "NAMED BY")
	show := func(what string, list []*pb.RefusedExport) {
		for _, x := range list {
			p.Row(what, x.GetService(), x.GetCluster(), x.GetRegion(), x.GetEndpoints(), output.Remark(strings.Join(x.GetRules(), ", ")))
		}
	}
	show("taken away", taken)
	show("given back", restored)
}

func (a *app) exportRuleListCmd() *cobra.Command {
	var consistent bool
	cmd := cli.List(a.App, "list", "List the export rules and how many exports each refuses", cobra.NoArgs, pb.OperatorClient.ListExportRules,
		func([]string) *pb.ListExportRulesRequest {
			return &pb.ListExportRulesRequest{Consistent: consistent, Page: &pb.Page{}}
		},
		func(p *output.Printer, r *pb.ListExportRulesResponse) {
			p.Heading("RULE", "GENERATION", "WRITTEN", "IN", "BY", "REFUSED", "SPEC")
			for _, rule := range r.GetRules() {
				m := rule.GetMeta()
				p.Row(rule.GetName(), m.GetGeneration(), output.Time(m.GetWritten()), m.GetRegion(), m.GetActor(), rule.GetRefuses(), output.Remark(rule.GetSpec()))
			}
		})
	addConsistentFlag(cmd, &consistent)
	return cmd
}

func (a *app) exportRuleGetCmd() *cobra.Command {
	var consistent bool
	cmd := &cobra.Command{
		Use: "get NAME", Short: "Print an export rule in the format that apply accepts", Args: usage.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) error {
				r, err := agent.GetExportRule(ctx, &pb.GetExportRuleRequest{Name: args[0], Consistent: consistent})
				if err != nil {
					return err
				}
				return a.PrintDocument("ExportRule", r.GetName(), r.GetSpec())
			})
		},
	}
	addConsistentFlag(cmd, &consistent)
	return cmd
}

func (a *app) exportRuleDeleteCmd() *cobra.Command {
	var dryRun, force bool
	cmd := a.Ask("delete NAME", "Delete an export rule", cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			r, err := agent.DeleteExportRule(ctx, &pb.DeleteExportRuleRequest{Name: args[0], DryRun: dryRun, Force: force})
			return r, func(p *output.Printer) {
				if dryRun {
					p.Line("export rule %s would be deleted", args[0])
				} else {
					p.Line("export rule %s is deleted", args[0])
				}
				showExports(p, r.GetTakesAway(), r.GetGivesBack())
			}, err
		})
	exportRuleFlags(cmd, &dryRun, &force)
	return cmd
}

func (a *app) exportRuleCheckCmd() *cobra.Command {
	var cluster, path string
	cmd := &cobra.Command{
		Use: "check NAMESPACE/NAME --cluster CLUSTER | FILE", Args: usage.Args(cobra.MaximumNArgs(1)),
		Short: "Test whether a cluster may export a service, or validate a file",
		Long: `With a service: test whether a cluster may export it, and show the rules that apply.
The exit code is 3 if the export is refused.

With a file: validate its export rules offline. The exit code is 2 if it is invalid.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if path != "" {
				return a.CheckFile(path, cli.Documents(rulefile.Parse, "export rules"))
			}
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
	cmd.Flags().StringVarP(&path, "file", "f", "", "file of export rules to validate, or - for standard input")
	usage.Before(cmd, func() error {
		hasService := cmd.Flags().NArg() > 0
		if hasService && path == "" && cluster == "" && cli.IsFile(cmd.Flags().Arg(0)) {
			path = cmd.Flags().Arg(0) // the argument is a file
			hasService = false
		}
		switch {
		case path != "" && (hasService || cluster != ""):
			return fmt.Errorf("--file is checked without an agent, and cannot be combined with a service or --cluster; see %s --help", cmd.CommandPath())
		case path == "" && !hasService:
			return fmt.Errorf("expected a service, or a file of export rules with --file; see %s --help", cmd.CommandPath())
		case path == "" && cluster == "":
			return fmt.Errorf("--cluster is missing; see %s --help", cmd.CommandPath())
		}
		return nil
	})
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
