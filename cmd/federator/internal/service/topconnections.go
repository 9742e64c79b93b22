package service

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/telemetry/arrivals"
)

// topConnections implements "top --connections".
func (a *app) topConnections(cmd *cobra.Command, request *loadpb.TopRequest) error {
	for _, flag := range []string{"by", "caller", "gateway", "from", "window", "statuses", "saturation", "lookups"} {
		if cmd.Flags().Changed(flag) {
			return usage.Errorf("--connections cannot be combined with --%s", flag)
		}
	}
	if err := validateTop(request); err != nil {
		return err
	}
	return a.WithConn(cmd.Context(), func(ctx context.Context, conn grpc.ClientConnInterface) error {
		list, err := a.askConnections(ctx, conn, request.GetFilter())
		if err != nil {
			return err
		}
		return a.Print(list, func(p *output.Printer) { showConnections(p, list, arrivals.CallsOf(list.GetEndpoints()...)) })
	})
}

func (a *app) askConnections(ctx context.Context, conn grpc.ClientConnInterface, filter *loadpb.Key) (*arrivalspb.ArrivalList, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	return arrivalspb.NewArrivalsClient(conn).List(ctx, &arrivalspb.Selection{Service: filter.GetService(), Region: filter.GetRegion()})
}

// addConnections follows an empty table of requests with the current callers that machines see.
func (a *app) addConnections(
	ctx context.Context, conn grpc.ClientConnInterface, p *output.Printer, request *loadpb.TopRequest, r *loadpb.TopResponse,
) {
	const maxShown = 15
	filter := request.GetFilter()
	if len(r.GetRows()) > 0 || request.GetSaturation() || filter.GetCaller() != "" || filter.GetClientRegion() != "" {
		return
	}
	list, _ := a.askConnections(ctx, conn, filter) // with --connections, an error is shown
	calls := slices.DeleteFunc(arrivals.CallsOf(list.GetEndpoints()...), func(c arrivals.Call) bool { return !c.IsActive() && c.Open == 0 })
	if len(calls) == 0 {
		return
	}
	p.Gap()
	showConnections(p, list, calls[:min(len(calls), maxShown)])
	if len(calls) > maxShown {
		p.Line("To see %d more rows, pass --connections.", len(calls)-maxShown)
	}
}

func showConnections(p *output.Printer, list *arrivalspb.ArrivalList, calls []arrivals.Call) {
	slices.SortFunc(calls, func(a, b arrivals.Call) int {
		return cmp.Or(cmp.Compare(a.To.Service, b.To.Service), cmp.Compare(a.Address, b.Address), cmp.Compare(a.To.Id, b.To.Id))
	})
	switch {
	case len(list.GetEndpoints()) == 0:
		p.Line("The callers are unknown, because no machine reports a matching endpoint. " +
			"Only the commands run and register do, and the daemon of a node.")
	case len(calls) == 0:
		p.Line("No client has called a matching endpoint in the last 6 hours.")
	default:
		p.Line("TCP connections, as their servers see them:")
		p.Row("SERVICE", "CALLER", "ENDPOINT", "REGION", "OPEN", "NEW/S", "BYTES/S", "LAST CALL", "NOTE")
		for _, c := range calls {
			note := ""
			if c.Stays != "" {
				note = "still calls the withdrawn endpoint, " + c.Stays
			}
			p.Row(c.To.Service, c.Who(), c.Where(), c.To.Region, fmt.Sprint(c.Open), fmt.Sprintf("%.1f", c.ConnectionsPerSecond),
				fmt.Sprintf("%.0f", c.BytesPerSecond), brief.About(c.Ago().Round(time.Second)).String()+" ago", output.Remark(note))
		}
		p.Gap()
		p.Line("Listed servers, and pods without the daemon of their node, are not shown.")
	}
	var notes []string
	for _, e := range list.GetEndpoints() {
		if e.Blind != "" {
			notes = append(notes, fmt.Sprintf("Some callers of %s at %s are unknown: %s.", e.Service, e.Id, e.Blind))
		} else if e.SinceLoss != nil && e.SinceLoss.AsDuration() < 15*time.Minute {
			notes = append(notes, fmt.Sprintf("Some callers of %s at %s are unknown, because it gets too many connections.", e.Service, e.Id))
		} else if e.OmittedCallers > 0 {
			notes = append(notes, fmt.Sprintf("%s at %s has %d more callers.", e.Service, e.Id, e.OmittedCallers))
		}
	}
	for _, note := range brief.Most(notes, 5) {
		p.Line("%s", note)
	}
	for _, gap := range list.GetGaps() {
		p.Line("Some callers are unknown: %s.", gap)
	}
	showPods(p, list.GetPods())
}

// showPods adds up the current connections of each workload, as the nodes of its pods see them.
func showPods(p *output.Printer, pods []*arrivalspb.Client) {
	type path struct{ service, workload, from, to string }
	type sum struct{ open, perSecond float64 }
	sums := map[path]sum{}
	for _, c := range pods {
		if c.Open+c.Requests > 0 {
			key := path{c.Service, cmp.Or(c.Caller, "(no pod)"), c.ClientRegion, c.Region}
			sums[key] = sum{sums[key].open + c.Open, sums[key].perSecond + c.Requests}
		}
	}
	if len(sums) == 0 {
		return
	}
	p.Gap()
	p.Line("TCP connections of pods, as their own nodes last saw them:")
	p.Row("SERVICE", "WORKLOAD", "FROM", "TO", "OPEN", "NEW/S")
	for _, key := range slices.SortedFunc(maps.Keys(sums), func(a, b path) int {
		return cmp.Or(cmp.Compare(a.service, b.service), cmp.Compare(a.workload, b.workload), cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to))
	}) {
		p.Row(key.service, key.workload, key.from, key.to, fmt.Sprint(sums[key].open), fmt.Sprintf("%.1f", sums[key].perSecond))
	}
}
