package service

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/locality/policyfile"
)

func (a *app) policyCmd() *cobra.Command {
	cmd := usage.Parent("policy", "Manage resolution policies in their older format")
	cmd.Long = `Manage resolution policies in their older format. For new files, write a ResolutionPolicy
and use "federator apply -f FILE". Both ways store the same policies.`
	check := a.CheckFileCmd("policies", cli.Documents(policyfile.ParsePolicies, "policies"))
	cmd.AddCommand(a.policyApplyCmd(), check, a.policyListCmd(), a.policyGetCmd(), a.policyDeleteCmd())
	return cmd
}

func (a *app) policyApplyCmd() *cobra.Command {
	var path string
	var dryRun bool
	cmd := &cobra.Command{
		Use: "apply FILE", Short: "Create or update the policies in a file",
		Long: `Create or update the policies in a file of the older format, which docs/objects.md describes.
For new files, write a ResolutionPolicy and use "federator apply -f FILE".`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			policies, err := cli.ReadDocuments(a.App, path, policyfile.ParsePolicies)
			if err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) error {
				return a.applyPolicies(ctx, agent, policies, dryRun)
			})
		},
	}
	usage.FromFile(cmd, &path)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would change, and change nothing")
	return cmd
}

// applyPolicies applies policies in order until one fails, and prints the results so far.
func (a *app) applyPolicies(ctx context.Context, agent pb.OperatorClient, policies []policyfile.NamedPolicy, dryRun bool) error {
	var done []cli.Applied
	var failed error
	for _, p := range policies {
		spec, err := json.Marshal(p.Spec)
		if err != nil {
			return err
		}
		r, err := agent.ApplyPolicy(ctx, &pb.ApplyPolicyRequest{Name: p.Name, Spec: spec, DryRun: dryRun})
		if err != nil {
			failed = fmt.Errorf("policy %s: %w", p.Name, a.Connection.ExplainFileError(err))
			break
		}
		done = append(done, cli.Applied{Name: p.Name, Action: r.GetAction(), Warnings: r.GetWarnings()})
	}
	return cmp.Or(a.PrintApplied("policy", "policies", done), failed)
}

func (a *app) policyListCmd() *cobra.Command {
	var consistent bool
	cmd := cli.List(a.App, "list", "List the policies", cobra.NoArgs, pb.OperatorClient.ListPolicies,
		func([]string) *pb.ListPoliciesRequest {
			return &pb.ListPoliciesRequest{Consistent: consistent, Page: &pb.Page{}}
		},
		func(p *output.Printer, r *pb.ListPoliciesResponse) {
			// A later page may hold only the policies from Kubernetes clusters, whose table must then continue.
			if isFirstPage := p.Table == ""; isFirstPage || len(r.GetPolicies()) > 0 {
				p.Heading("POLICY", "GENERATION", "WRITTEN", "IN", "BY", "SPEC")
			}
			for _, policy := range r.GetPolicies() {
				m := policy.GetMeta()
				p.Row(policy.GetName(), m.GetGeneration(), output.Time(m.GetWritten()), m.GetRegion(), m.GetActor(), output.Remark(policy.GetSpec()))
			}
			printClusterPolicies(p, r.GetClusterPolicies())
			if n := r.GetClusterPoliciesLeftOut(); n > 0 {
				p.Line("and %d more; kubectl get resolutionpolicies -A lists those of a cluster", n)
			}
		})
	addConsistentFlag(cmd, &consistent)
	return cmd
}

func printClusterPolicies(p *output.Printer, policies []*pb.ClusterPolicyInfo) {
	if len(policies) == 0 {
		return
	}
	p.Heading("OF CLUSTER", "RESOLUTIONPOLICY", "SERVICE", "CREATED", "STANDING", "SPEC")
	for _, c := range policies {
		status := c.GetStanding() // whether the policy is in effect, or loses to another policy or to export rules
		if because := c.GetWinner() + strings.Join(c.GetRules(), ", "); because != "" {
			status += ": " + because
		}
		p.Row(c.GetCluster(), c.GetNamespace()+"/"+c.GetName(), c.GetService(), output.Time(c.GetCreated()), status,
			output.Remark(cmp.Or(string(c.GetSpec()), "(long: see kubectl)")))
	}
}

func addConsistentFlag(cmd *cobra.Command, consistent *bool) {
	cmd.Flags().BoolVar(consistent, "consistent", false, "include every committed change, or fail (a linearizable read)")
}

func (a *app) policyGetCmd() *cobra.Command {
	var consistent bool
	cmd := &cobra.Command{
		Use: "get NAME", Short: "Print a policy in the format that apply accepts", Args: usage.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd.Context(), func(ctx context.Context, agent pb.OperatorClient) error {
				r, err := agent.GetPolicy(ctx, &pb.GetPolicyRequest{Name: args[0], Consistent: consistent})
				if err != nil {
					return err
				}
				return a.PrintDocument("Policy", r.GetName(), r.GetSpec())
			})
		},
	}
	addConsistentFlag(cmd, &consistent)
	return cmd
}

func (a *app) policyDeleteCmd() *cobra.Command {
	return a.Ask("delete NAME", "Delete a policy", cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			r, err := agent.DeletePolicy(ctx, &pb.DeletePolicyRequest{Name: args[0]})
			return r, output.Line("policy %s is deleted", args[0]), err
		})
}
