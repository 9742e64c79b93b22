package service

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
)

func (a *app) topCmd() *cobra.Command {
	request := &loadpb.TopRequest{Filter: &loadpb.Key{}}
	var window time.Duration
	var once, statuses, lookups, connections bool
	var gateway string
	cmd := &cobra.Command{
		Use: "top [NAMESPACE/NAME | NAMESPACE/*]", Short: "Show live request rates, error rates and latencies",
		Args: usage.Args(cobra.MaximumNArgs(1)),
		Long: `Show the requests that gRPC and Envoy clients report, busiest first. On a terminal the table
is refreshed every second until you press Ctrl-C. Otherwise it is printed once.

Envoy clients also report percentiles of the latency, status classes, TCP connections, and
whether their traffic was encrypted. A "-" means unknown. What a policy refuses is counted
apart from the errors, and the most frequent causes of both follow the table.

Callers are named only for the region of the agent. A note says if the figures of a region
cover less than the window.

DNS and kube-proxy clients report no requests. --lookups shows their DNS lookups instead,
and --connections shows who calls the servers that "federator run" and "register" watch.`,
		Example: `  federator top
  federator top shop/checkout --by version,region
  federator top shop/checkout --by endpoint
  federator top shop/checkout --statuses
  federator top shop/checkout --by caller,cause,rule
  federator top shop/checkout --saturation
  federator top --lookups
  federator top --connections --to us-west
  federator top --gateway shop/edge
  federator top --caller shop/frontend --window 5m --output json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Filter.Service, request.Window = strings.Join(args, ""), durationpb.New(window) // the only argument, or ""
			if connections {
				return a.topConnections(cmd, request)
			}
			if lookups {
				return a.topLookups(cmd, request)
			}
			if slices.Contains(request.GetBy(), byEndpoint) {
				return a.topEndpoints(cmd, request)
			}
			if err := onlyGateway(request.GetFilter(), gateway); err != nil {
				return err
			}
			if err := validateTop(request); err != nil {
				return err
			}
			if request.GetSaturation() && statuses {
				return usage.Errorf("pass only one of --saturation and --statuses")
			}
			if request.GetSaturation() && !cmd.Flags().Changed("by") {
				request.By = saturationBy
			}
			view := topView{by: request.GetBy(), statuses: statuses, saturation: request.GetSaturation()}
			dialCtx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
			defer cancel()
			return a.Dial(dialCtx, func(conn grpc.ClientConnInterface) error {
				r, err := a.askTop(cmd.Context(), conn, request)
				if err == nil && gateway != "" && len(r.GetRows()) == 0 {
					a.WarnOfUnknownGateway(cmd.Context(), conn, gateway)
				}
				switch {
				case err != nil:
					return err
				case once || a.MachineReadable() || !cli.IsTerminal(a.Out) || a.Env("TERM") == "dumb":
					return a.Print(r, func(p *output.Printer) {
						view.show(p, r)
						a.addConnections(cmd.Context(), conn, p, request, r)
						a.addLookups(cmd.Context(), conn, p, request, r)
					})
				}
				return a.watchTop(cmd.Context(), conn, request, view)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&request.By, "by", []string{"service", "caller", "client-region", "region"},
		"group by these fields: "+topFields()+"; or show one service by "+byEndpoint)
	flags.StringVar(&request.Filter.Caller, "caller", "", "show only this caller, as NAMESPACE/SERVICEACCOUNT or a SPIFFE ID")
	flags.StringVar(&gateway, "gateway", "", "show only the requests that this Gateway forwards or answers, as NAMESPACE/NAME")
	flags.StringVar(&request.Filter.ClientRegion, "from", "", "show only requests from clients in this region")
	flags.StringVar(&request.Filter.Region, "to", "", "show only requests to endpoints in this region")
	flags.DurationVar(&window, "window", 10*time.Second, "average over this period, from 2s to 1h")
	flags.BoolVar(&statuses, "statuses", false, "show the share of each status class, in place of the latency")
	flags.BoolVar(&request.Saturation, "saturation", false, "show open and queued requests, circuit breakers, retries and ejections")
	flags.BoolVar(&lookups, "lookups", false, "show the DNS lookups of the last minute, in place of requests")
	flags.BoolVar(&connections, "connections", false, "show the callers that machines and nodes see, in place of requests")
	flags.BoolVar(&once, "once", false, "print one table, also on a terminal")
	return cmd
}

// onlyGateway limits a filter to the identity of a Gateway, if one is named.
func onlyGateway(filter *loadpb.Key, gateway string) error {
	namespace, name, _ := strings.Cut(gateway, "/")
	switch {
	case gateway == "":
		return nil
	case filter.GetCaller() != "":
		return usage.Errorf("--gateway names the caller; pass only one of --gateway and --caller")
	case namespace == "" || name == "":
		return usage.Errorf("--gateway %q: expected NAMESPACE/NAME, for example shop/edge", gateway)
	}
	filter.Caller = namespace + "/" + ingress.Account(name)
	return nil
}

func topFields() string {
	fields := lists.Map(topColumns, func(c topColumn) string { return c.field })
	return strings.Join(fields, ", ")
}

func validateTop(r *loadpb.TopRequest) error {
	if service := r.GetFilter().GetService(); service != "" && !strings.HasSuffix(service, "/*") {
		if _, err := catalog.ParseServiceName(service); err != nil {
			return usage.Errorf("%s", err)
		}
	}
	if len(r.GetBy()) == 0 {
		return usage.Errorf("--by: expected some of %s", topFields())
	}
	for _, field := range r.GetBy() {
		if !slices.ContainsFunc(topColumns, func(c topColumn) bool { return c.field == field }) {
			return usage.Errorf("--by %q: expected some of %s", field, topFields())
		}
	}
	if window := r.GetWindow().AsDuration(); window < 2*time.Second || window > time.Hour {
		return usage.Errorf("--window %s: expected 2s to 1h", window)
	}
	return nil
}

func (a *app) askTop(ctx context.Context, conn grpc.ClientConnInterface, request *loadpb.TopRequest) (*loadpb.TopResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	return loadpb.NewLoadClient(conn).Top(ctx, request)
}

// The escape sequences of a live table. It disables line wrapping, which would scroll the screen.
const (
	enterScreen, leaveScreen = "\x1b[?1049h\x1b[?7l", "\x1b[?7h\x1b[?1049l"
	cursorHome               = "\x1b[H"
	clearLine, clearBelow    = "\x1b[K", "\x1b[J"
	// topMargin is the number of screen lines that are kept free for the title, the headings and the notes.
	topMargin = 15
)

// watchTop redraws the table every second until ctx ends. It retries after errors, such as a restart of the agent.
func (a *app) watchTop(ctx context.Context, conn grpc.ClientConnInterface, request *loadpb.TopRequest, view topView) error {
	fmt.Fprint(a.Out, enterScreen)
	defer fmt.Fprint(a.Out, leaveScreen)
	for ctx.Err() == nil {
		_, height, _ := term.GetSize(int(a.Out.(*os.File).Fd()))
		request.Limit = uint32(max(1, cmp.Or(height, 24)-topMargin))
		var frame bytes.Buffer
		p := output.NewPrinter(&frame)
		r, err := a.askTop(ctx, conn, request)
		covered := request.GetWindow().AsDuration()
		// The first period is that of the agent's own region. It has a reason if its figures cover less than the window.
		if periods := r.GetPeriods(); len(periods) > 0 && periods[0].GetReason() != "" {
			covered = periods[0].GetCovered().AsDuration()
		}
		p.Line("%s  average of %s  Ctrl-C quits\n", time.Now().Format(time.TimeOnly), output.Duration(covered))
		if err != nil {
			p.Line("Cannot read the load reports, retrying: %s", status.Convert(err).Message())
		} else {
			view.show(p, r)
			a.addConnections(ctx, conn, p, request, r)
			a.addLookups(ctx, conn, p, request, r)
		}
		if err := p.End(); err != nil {
			return err
		}
		if _, err := fmt.Fprint(a.Out, cursorHome, strings.ReplaceAll(frame.String(), "\n", clearLine+"\n"), clearBelow); err != nil {
			return err
		}
		wait.For(ctx, time.Second)
	}
	return nil
}
