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

func (a *app) endpointsCmd() *cobra.Command {
	var region string
	cmd := &cobra.Command{
		Use: "endpoints NAMESPACE/NAME", Short: "List the endpoints of a service and their health", Args: usage.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return ListEndpoints(cmd.Context(), a.App, &pb.EndpointsRequest{Service: args[0], Region: region})
		},
	}
	cmd.Flags().StringVar(&region, "region", "", "show only this region")
	return cmd
}

// ListEndpoints prints the endpoints that a request selects.
func ListEndpoints(ctx context.Context, a *cli.App, request *pb.EndpointsRequest) error {
	request.Page = &pb.Page{}
	return cli.PrintList(ctx, a, pb.OperatorClient.Endpoints, request, showEndpoints)
}

func showEndpoints(p *output.Printer, r *pb.EndpointsResponse) {
	p.Heading("REGION", "ZONE", "CLUSTER", "ID", "ADDRESS", "HOSTNAME", "WEIGHT", "HEALTH", "DECIDED BY", "SINCE", "STALE", "ORIGIN")
	for _, e := range r.GetEndpoints() {
		p.Row(e.GetRegion(), e.GetZone(), e.GetCluster(), e.GetId(), e.GetAddress(), e.GetHostname(), e.GetWeight(),
			e.GetHealth(), e.GetHealthFrom(), output.Time(e.GetSince()), output.Yes(e.GetStale()), e.GetOrigin())
	}
	showReasons(p, r.GetEndpoints())
}

// showReasons says below the table why endpoints fail, because an error is too long for a column.
func showReasons(p *output.Printer, endpoints []*pb.EndpointInfo) {
	isFirst := true
	for _, e := range endpoints {
		if e.GetReason() == "" {
			continue
		}
		if isFirst {
			p.Gap()
		}
		isFirst = false
		p.Line("%s in cluster %s is %s: %s", e.GetId(), e.GetCluster(), e.GetHealth(), strings.Join(strings.Fields(e.GetReason()), " "))
	}
}
