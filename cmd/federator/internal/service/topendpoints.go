package service

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/wait"
)

// byEndpoint is the value of --by whose counts Envoys report only on demand.
const byEndpoint = "endpoint"

// firstCountsWithin covers two load reports. The first shows that an Envoy calls the service, and only the second counts by endpoint.
const firstCountsWithin = 7 * time.Second

// topEndpoints implements "top --by endpoint". Its first query makes the Envoys start counting, so it may wait and ask again.
func (a *app) topEndpoints(cmd *cobra.Command, request *loadpb.TopRequest) error {
	service := request.GetFilter().GetService()
	if _, err := catalog.ParseServiceName(service); err != nil {
		return usage.Errorf("--by endpoint requires one service, as in: federator top shop/checkout --by endpoint")
	}
	if len(request.GetBy()) > 1 {
		return usage.Errorf("--by endpoint cannot be combined with other fields; its rows have the version, region and cluster")
	}
	for _, flag := range []string{"caller", "gateway", "from", "to", "window", "statuses", "saturation"} {
		if cmd.Flags().Changed(flag) {
			return usage.Errorf("--by endpoint cannot be combined with --%s", flag)
		}
	}
	dialCtx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
	defer cancel()
	return a.Dial(dialCtx, func(conn grpc.ClientConnInterface) error {
		r, err := a.askEndpoints(cmd.Context(), conn, service)
		if remaining := firstCountsWithin - r.GetCovered().AsDuration(); err == nil && remaining > 0 {
			a.Progress(fmt.Sprintf("Envoys count by endpoint only on demand; waiting %.0fs for their reports", remaining.Seconds()))
			wait.For(cmd.Context(), remaining)
			r, err = a.askEndpoints(cmd.Context(), conn, service)
		}
		if err != nil {
			return err
		}
		return a.Print(r, func(p *output.Printer) { showEndpointLoad(p, service, r) })
	})
}

func (a *app) askEndpoints(ctx context.Context, conn grpc.ClientConnInterface, service string) (*loadpb.EndpointsResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	return loadpb.NewEndpointLoadClient(conn).List(ctx, &loadpb.EndpointsRequest{Service: service})
}

func showEndpointLoad(p *output.Printer, service string, r *loadpb.EndpointsResponse) {
	period := output.Duration(r.GetCovered().AsDuration().Round(time.Second))
	rows := r.GetEndpoints()
	if len(rows) == 0 {
		p.Line("No Envoy has sent a request to an endpoint of %s in the last %s. TCP connections, proxyless gRPC clients and", service, period)
		p.Line("external services are not counted by endpoint. To see all its traffic, run: federator top %s", service)
	} else {
		hasVersions := slices.ContainsFunc(rows, func(e *loadpb.EndpointRow) bool { return e.GetVersion() != service })
		row := func(version string, cells ...any) []any {
			if hasVersions {
				return slices.Insert(cells, 1, any(version))
			}
			return cells
		}
		p.Heading(row("VERSION", "ENDPOINT", "REGION", "CLUSTER", "REQUESTS", "ERRORS", "ERROR RATE", "NO ANSWER")...)
		for _, e := range rows {
			rate := fmt.Sprintf("%.1f%%", 100*float64(e.GetErrors())/float64(max(1, e.GetRequests())))
			p.Row(row(e.GetVersion(), e.GetAddress(), e.GetRegion(), e.GetCluster(), e.GetRequests(), e.GetErrors(), rate, e.GetUnanswered())...)
		}
		p.Gap()
		p.Line("The requests of Envoys in the last %s. Each retry counts.", period)
	}
	if gaps := r.GetGaps(); len(gaps) > 0 {
		p.Line("Note: %s.", strings.Join(gaps, "; "))
	}
}
