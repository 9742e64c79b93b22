package service

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/source/file"
)

func (a *app) servicesCmd() *cobra.Command {
	cmd := a.servicesListCmd("services", "List and manage services")
	cmd.AddCommand(a.servicesListCmd("list", "List the services of all regions"), a.servicesGetCmd(),
		a.servicesApplyCmd(), a.servicesCheckCmd(), a.servicesConvertCmd(), a.servicesDeleteCmd())
	return cmd
}

func (a *app) servicesListCmd(use, short string) *cobra.Command {
	request := pb.ServicesRequest{Page: &pb.Page{}}
	cmd := cli.List(a.App, use, short, cobra.NoArgs, pb.OperatorClient.Services,
		func([]string) *pb.ServicesRequest { return &request },
		func(p *output.Printer, r *pb.ServicesResponse) { showServices(p, r.GetServices()) })
	cmd.Flags().StringVarP(&request.Namespace, "namespace", "n", "", "show only this namespace")
	cmd.Flags().StringVar(&request.Region, "region", "", "show only services with endpoints in this region")
	return cmd
}

func showServices(p *output.Printer, services []*pb.ServiceSummary) {
	p.Heading("SERVICE", "KIND", "PORTS", "HEALTHY", "WHERE", "POLICY", "NOTE")
	for _, s := range services {
		where := make([]string, len(s.GetBackends()))
		for i, b := range s.GetBackends() {
			where[i] = fmt.Sprintf("%s/%s:%d/%d", b.GetRegion(), b.GetCluster(), b.GetHealthy(), b.GetEndpoints())
			if b.GetStale() {
				where[i] += "(stale)"
			}
		}
		healthy := fmt.Sprintf("%d/%d", s.GetHealthy(), s.GetEndpoints())
		notes := s.GetConflicts()
		if backend := s.GetActiveBackend(); backend != "" {
			notes = append([]string{"active backend: " + backend}, notes...)
		}
		if n := s.GetInMaintenance(); n > 0 {
			notes = append([]string{fmt.Sprintf("%d more in maintenance", n)}, notes...)
		}
		p.Row(s.GetName(), serviceKind(s), output.Remark(output.PortList(s.GetPorts())), healthy,
			strings.Join(where, " "), s.GetPolicy(), output.Remark(strings.Join(notes, "; ")))
	}
}

func (a *app) servicesApplyCmd() *cobra.Command {
	var path string
	request := &pb.ApplyServicesRequest{}
	cmd := a.Ask("apply FILE --cluster CLUSTER", "Create or update services from a services file", nil,
		func(ctx context.Context, agent pb.OperatorClient, _ []string) (proto.Message, output.Show, error) {
			document, err := a.ReadFile(path)
			if errors.Is(err, cli.ErrTooBig) {
				err = fmt.Errorf("%w; apply it in parts, without --prune, or let an agent read it as its services file", err)
			}
			if err != nil {
				return nil, nil, err
			}
			request.Document, request.Files = document, referencedFiles(document, path)
			r, err := agent.ApplyServices(ctx, request)
			return r, func(p *output.Printer) {
				for _, c := range r.GetChanges() {
					p.Row(c.GetService(), c.GetAction())
				}
				output.ShowWarnings(p, r.GetWarnings())
			}, a.Connection.ExplainFileError(err)
		})
	usage.FromFile(cmd, &path)
	flags := cmd.Flags()
	flags.StringVar(&request.Cluster, "cluster", "", "cluster that the services belong to (default: the replica's own)")
	flags.BoolVar(&request.Prune, "prune", false, "delete previously applied services that are not in the file")
	flags.BoolVar(&request.DryRun, "dry-run", false, "show what would change, and change nothing")
	return cmd
}

// referencedFiles reads the files that a services file refers to. It ignores errors, which the agent reports.
func referencedFiles(document []byte, path string) map[string][]byte {
	contents := map[string][]byte{}
	read := file.Beside(path)
	_, _ = file.ParseWith(document, "", func(name string) ([]byte, error) {
		content, err := read(name)
		if err == nil {
			contents[name] = content
		}
		return content, err
	})
	return contents
}

func (a *app) servicesDeleteCmd() *cobra.Command {
	var cluster string
	cmd := a.Ask("delete NAMESPACE/NAME", "Delete a service that was applied", cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			r, err := agent.DeleteService(ctx, &pb.DeleteServiceRequest{Cluster: cluster, Service: args[0]})
			return r, output.Line("%s is deleted", args[0]), err
		})
	cmd.Flags().StringVar(&cluster, "cluster", "", "cluster that the service belongs to (default: the replica's own)")
	return cmd
}
