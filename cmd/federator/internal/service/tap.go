package service

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/tap"
)

func (a *app) tapCmd() *cobra.Command {
	request := &tappb.WatchRequest{}
	var duration time.Duration
	cmd := &cobra.Command{
		Use:   "tap NAMESPACE/NAME | NAMESPACE/*",
		Short: "Stream a sample of the live requests to a service",
		Args:  usage.Args(cobra.ExactArgs(1)),
		Long: `Print the HTTP and gRPC requests to a service that sidecars, gateways and other Envoys see, in
all regions. Bodies, query strings and headers never leave the Envoy.

The tap requires the role operator, is recorded in the audit log, and stops after --duration.
With --output json, each request is one line of JSON.`,
		Example: `  federator tap shop/checkout
  federator tap shop/checkout --failed --duration 5m
  federator tap 'shop/*' --failed
  federator tap shop/checkout --caller shop/frontend --path /api/ --output json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Service, request.Duration = args[0], durationpb.New(duration)
			if err := tap.Validate(request); err != nil {
				return usage.Errorf("%s", err)
			}
			dialCtx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
			defer cancel()
			return a.Dial(dialCtx, func(conn grpc.ClientConnInterface) error {
				printer := &tapPrinter{app: a, request: request, announcedPercent: 100}
				return printer.run(cmd.Context(), tappb.NewTapClient(conn))
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&request.Caller, "caller", "", "show only this caller, as NAMESPACE/SERVICEACCOUNT or a SPIFFE ID")
	flags.StringVar(&request.Method, "method", "", "show only this HTTP method")
	flags.StringVar(&request.PathPrefix, "path", "", "show only the paths that start with this")
	flags.StringVar(&request.Side, "side", "", "show only what the Envoys of one side see: client or server")
	flags.BoolVar(&request.OnlyFailed, "failed", false, "show only the requests that failed or were refused")
	flags.DurationVar(&duration, "duration", time.Minute, "stop after this time, from 1s to 10m")
	flags.Uint32Var(&request.MaxRate, "max-rate", 100, "show at most this many requests a second, up to 1000")
	return cmd
}

// tapPrinter writes requests to standard output, and everything else to standard error.
type tapPrinter struct {
	*app
	request          *tappb.WatchRequest
	start            *tappb.Start
	shown, omitted   uint64
	announcedPercent float64 // the sampling rate that was last printed
}

func (p *tapPrinter) run(ctx context.Context, client tappb.TapClient) error {
	stream, err := client.Watch(ctx, p.request)
	for err == nil {
		var response *tappb.WatchResponse
		if response, err = stream.Recv(); err == nil {
			err = p.print(response)
		}
	}
	switch {
	case errors.Is(err, io.EOF) || ctx.Err() != nil:
		p.printEnd()
		return nil
	case status.Code(err) == codes.Unavailable && p.start != nil:
		return errors.New("the tap has ended early, because the agent has stopped or the connection to it was lost")
	}
	return err
}

func (p *tapPrinter) print(r *tappb.WatchResponse) error {
	if r.GetStart() != nil {
		p.printStart(r.GetStart())
	}
	for _, gap := range r.GetGaps() {
		p.Progress("warning: " + gap)
	}
	if percent := r.GetSamplePercent(); percent > 0 && percent <= p.announcedPercent/2 { // the rate has at least halved
		p.Progress(fmt.Sprintf("the traffic is heavy, so Envoys report only %.2g %% of the requests", percent))
		p.announcedPercent = percent
	}
	p.omitted += r.GetOmitted()
	for _, request := range r.GetRequests() {
		if err := p.printRequest(request); err != nil {
			return err
		}
		p.shown++
	}
	return nil
}

func (p *tapPrinter) printStart(start *tappb.Start) {
	p.start = start
	duration := output.Duration(p.request.GetDuration().AsDuration())
	p.Progress(fmt.Sprintf("tapping %s for %s; press Ctrl-C to stop earlier", p.request.GetService(), duration))
	if start.GetOldEnvoys() > 0 {
		p.Progress(fmt.Sprintf("warning: %d of %d Envoys cannot be tapped; print their bootstraps again, and restart them",
			start.GetOldEnvoys(), start.GetOldEnvoys()+start.GetEnvoys()))
	}
	switch {
	case start.GetEnvoys()+start.GetOldEnvoys() == 0:
		p.Progress("warning: no Envoy is connected, and the requests of proxyless gRPC and DNS clients cannot be tapped")
	case start.GetExists() && !start.GetCarriesHttp():
		p.Progress("warning: no port of the service declares HTTP or gRPC, and connections that Envoy forwards as TCP cannot be tapped")
	}
}

func (p *tapPrinter) printEnd() {
	switch {
	case p.start == nil: // the tap never began
	case p.shown == 0:
		p.Progress(fmt.Sprintf("no matching request was seen; \"federator top %s\" shows who calls the service", p.request.GetService()))
	case p.omitted > 0:
		p.Progress(fmt.Sprintf("requests shown: %d; left out because of --max-rate: %d", p.shown, p.omitted))
	default:
		p.Progress(fmt.Sprintf("requests shown: %d", p.shown))
	}
}

const tapColumns = "%-12s  %-6s  %-24s  %-12s  %-21s  %-6s  %9s  %s\n"

func (p *tapPrinter) printRequest(r *tappb.Request) error {
	if p.MachineReadable() {
		return p.printData(r)
	}
	if p.shown == 0 {
		fmt.Fprintf(p.Out, tapColumns, "TIME", "SIDE", "CALLER", "REGION", "ENDPOINT", "STATUS", "DURATION", "REQUEST")
	}
	_, err := io.WriteString(p.Out, tapLine(r, strings.HasSuffix(p.request.GetService(), "/*")))
	return err
}

func (p *tapPrinter) printData(r *tappb.Request) error {
	data, err := output.MessageJSON(r)
	if err != nil {
		return err
	}
	if p.Format == output.JSON {
		return json.NewEncoder(p.Out).Encode(data)
	}
	fmt.Fprintln(p.Out, "---")
	return p.PrintData(data)
}

// tapLine describes a request. Its texts come from workloads, so none may control the terminal.
func tapLine(r *tappb.Request, withService bool) string {
	code := "-"
	if r.GetStatus() != 0 {
		code = strconv.Itoa(int(r.GetStatus()))
	}
	text := r.GetMethod() + " " + r.GetPath()
	if withService {
		text = r.GetService() + " " + text
	}
	var notes []string
	if r.GetGrpcStatus() != "" {
		notes = append(notes, "gRPC "+r.GetGrpcStatus())
	}
	if r.GetVersion() != r.GetService() {
		notes = append(notes, "version "+r.GetVersion())
	}
	cause := signals.Cause(r.GetCause())
	shownByStatus := cause == signals.ServerError || cause == signals.GRPCError || cause == signals.ErrorStatus
	if cause.IsUnfinished() || cause.IsError() && !shownByStatus {
		notes = append(notes, r.GetCause())
	}
	if failure := cmp.Or(r.GetTransportFailure(), r.GetFailure()); failure != "" {
		notes = append(notes, "Envoy: "+failure)
	}
	if r.GetDeniedBy() != "" {
		notes = append(notes, "denied: "+r.GetDeniedBy())
	}
	if len(notes) > 0 {
		text += "  (" + strings.Join(notes, "; ") + ")"
	}
	safe := func(s string) string { return output.Sanitize(strings.ReplaceAll(s, "\n", " ")) }
	return fmt.Sprintf(tapColumns,
		r.GetTime().AsTime().Local().Format("15:04:05.000"),
		safe(r.GetSide()),
		safe(cmp.Or(shortIdentity(r.GetCaller()), r.GetCaller(), "(plaintext)")),
		safe(cmp.Or(r.GetRegion(), "-")),
		safe(cmp.Or(r.GetEndpoint(), "-")),
		code,
		fmt.Sprintf("%.1fms", 1000*r.GetDurationSeconds()),
		safe(text))
}
