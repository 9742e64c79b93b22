package service

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) servicesCmd() *cobra.Command {
	request := &pb.ServicesRequest{}
	cmd := &cobra.Command{
		Use: "services", Short: "List services, and check or convert services files", Args: usage.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return List(cmd.Context(), a.App, request) },
	}
	cmd.Flags().StringVarP(&request.Namespace, "namespace", "n", "", "show only this namespace")
	cmd.Flags().StringVar(&request.Region, "region", "", "show only services with endpoints in this region")
	cmd.AddCommand(a.servicesCheckCmd(), a.servicesConvertCmd())
	return cmd
}

// List prints the services that a request selects.
func List(ctx context.Context, a *cli.App, request *pb.ServicesRequest) error {
	request.Page = &pb.Page{}
	return cli.PrintList(ctx, a, pb.OperatorClient.Services, request, showServices)
}

func showServices(p *output.Printer, r *pb.ServicesResponse) {
	p.Heading("SERVICE", "KIND", "PORTS", "HEALTHY", "WHERE", "POLICY", "NOTE")
	for _, s := range r.GetServices() {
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
