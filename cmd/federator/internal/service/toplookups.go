package service

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/dns/counter"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/api/lookupspb"
)

// topLookups implements "top --lookups".
func (a *app) topLookups(cmd *cobra.Command, request *loadpb.TopRequest) error {
	for _, flag := range []string{"by", "caller", "gateway", "to", "window", "statuses", "saturation"} {
		if cmd.Flags().Changed(flag) {
			return usage.Errorf("--lookups cannot be combined with --%s", flag)
		}
	}
	if err := validateTop(request); err != nil {
		return err
	}
	return a.WithConn(cmd.Context(), func(ctx context.Context, conn grpc.ClientConnInterface) error {
		list, err := a.askLookups(ctx, conn, request.GetFilter())
		if err != nil {
			return err
		}
		return a.Print(list, func(p *output.Printer) { showLookups(p, list, len(list.GetRows())) })
	})
}

func (a *app) askLookups(ctx context.Context, conn grpc.ClientConnInterface, filter *loadpb.Key) (*lookupspb.LookupList, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	return lookupspb.NewLookupsClient(conn).List(ctx, &lookupspb.ListRequest{Service: filter.GetService(), From: filter.GetClientRegion()})
}

// addLookups follows an empty table of requests with the lookups, which are all that is known of plain clients.
func (a *app) addLookups(ctx context.Context, conn grpc.ClientConnInterface, p *output.Printer, request *loadpb.TopRequest, r *loadpb.TopResponse) {
	const maxShown = 15
	filter := request.GetFilter()
	if len(r.GetRows()) > 0 || request.GetSaturation() || filter.GetCaller() != "" || filter.GetRegion() != "" {
		return
	}
	if list, _ := a.askLookups(ctx, conn, filter); len(list.GetRows()) > 0 { // with --lookups, an error is shown
		p.Gap()
		showLookups(p, list, maxShown)
	}
}

func showLookups(p *output.Printer, list *lookupspb.LookupList, limit int) {
	rows := list.GetRows()
	period := output.Duration(min(counter.Window, list.GetCovered().AsDuration()).Round(time.Second))
	if len(rows) == 0 {
		p.Line("No client has looked up a matching name in the last %s. Clients that keep their connections look up rarely.", period)
		p.Line("To test the clients' resolver, run: federator check --probe --probe-resolver IP")
	} else {
		p.Heading("LOOKED UP", "FROM", "ANSWERED", "NO ADDRESS", "NOT FOUND", "REFUSED")
		for _, r := range rows[:min(len(rows), limit)] {
			from := catalog.Locality{Region: r.GetRegion(), Zone: r.GetZone()}
			p.Row(cmp.Or(r.GetName(), r.GetService(), "other names"), from.String(), r.GetAnswered(), r.GetEmpty(), r.GetNotFound(), r.GetRefused())
		}
		p.Gap()
		p.Line("DNS lookups in the last minute. They are not calls: resolvers cache answers, and clients keep connections.")
	}
	if len(rows) > limit {
		p.Line("To see %d more rows, pass --lookups.", len(rows)-limit)
	}
	for _, gap := range list.GetGaps() {
		p.Line("Lookups of %s are missing: %s.", gap.GetRegion(), gap.GetReason())
	}
}
