package drill

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/whatif"
)

func (a *app) whatIfCmd() *cobra.Command {
	request := &whatifpb.AnalyzeRequest{}
	cmd := &cobra.Command{
		Use: "what-if [REGION[/ZONE]]", Short: "Show what the loss of a region or a zone would do", Args: usage.Args(cobra.MaximumNArgs(1)),
		Long: `Show what the loss of each region and zone would do now: where its traffic would go, how full
the other regions would be, and which services would break. Nothing is changed.

The exit code is 3 if a loss would overload or break a service.`,
		Example: "  federator what-if\n  federator what-if us-west\n  federator what-if --service shop/checkout",
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Scope = optionalArg(args)
			return a.WithConn(cmd.Context(), func(ctx context.Context, conn grpc.ClientConnInterface) error {
				r, err := whatifpb.NewWhatIfClient(conn).Analyze(ctx, request)
				if status.Code(err) == codes.Unimplemented {
					return errors.New("the agent's release cannot analyze a loss; upgrade it, or run: federator drill plan --evacuate REGION")
				}
				if err != nil {
					return err
				}
				err = a.Print(r, func(p *output.Printer) { printAnalysis(p, r, request.Scope != "") })
				if err == nil && slices.ContainsFunc(r.GetLosses(), isHarmful) {
					return cli.ErrProblems
				}
				return err
			})
		},
	}
	cmd.Flags().StringVar(&request.Service, "service", "", "show only this service, as NAMESPACE/NAME")
	return cmd
}

func isHarmful(l *whatifpb.Loss) bool { return l.GetVerdict() != whatif.OK }

func lostLocality(l *whatifpb.Loss) string {
	return catalog.Locality{Region: l.GetRegion(), Zone: l.GetZone()}.String()
}

// printAnalysis prints a summary of each loss, or all its details if detailed is true.
func printAnalysis(p *output.Printer, a *whatifpb.Analysis, detailed bool) {
	const maxServices, maxNeeds = 5, 20
	p.Row("LOSS OF", "RESULT", "SERVICES", "REQUESTS/S", "TRAFFIC MOVES TO", "FULLEST")
	for _, loss := range a.GetLosses() {
		p.Row(lostLocality(loss), loss.GetVerdict(), fmt.Sprint(loss.GetServices()), fmt.Sprintf("%.0f", loss.GetRequestsPerSecond()),
			describeMoves(loss), describeFullest(loss))
	}
	for _, loss := range a.GetLosses() {
		if detailed && len(loss.GetDestinations()) > 0 {
			p.Gap()
			printDestinations(p, loss)
		}
		if !isHarmful(loss) {
			continue
		}
		p.Gap()
		p.Line("without %s:", lostLocality(loss))
		if detailed {
			printHarm(p, loss, len(loss.GetBroken())+len(loss.GetOverloaded()))
		} else {
			printHarm(p, loss, maxServices)
		}
	}
	unmetNeeds := slices.DeleteFunc(slices.Clone(a.GetNeeds()), func(n *whatifpb.Need) bool { return n.GetAvailable() >= n.GetNeeded() })
	if len(unmetNeeds) > 0 && slices.ContainsFunc(a.GetLosses(), isHarmful) {
		p.Gap()
		p.Row("TO SURVIVE ANY LOSS", "CLUSTER", "ENDPOINTS", "NEEDED")
		for _, n := range unmetNeeds[:min(len(unmetNeeds), maxNeeds)] {
			p.Row(n.GetService(), n.GetCluster(), fmt.Sprint(n.GetAvailable()), fmt.Sprint(n.GetNeeded()))
		}
		if len(unmetNeeds) > maxNeeds {
			p.Line("and more; pass --service, or -o json")
		}
	}
	if len(a.GetUnknown()) > 0 {
		p.Gap()
	}
	for _, text := range a.GetUnknown() {
		p.Line("note: %s", text)
	}
}

func destinationName(l *whatifpb.Loss, d *whatifpb.Destination) string {
	if d.GetRegion() == l.GetRegion() {
		return "rest of " + d.GetRegion()
	}
	return d.GetRegion()
}

func describeMoves(l *whatifpb.Loss) string {
	var moves []string
	for _, d := range l.GetDestinations() {
		if d.GetSharePercent() >= 0.5 { // smaller shares round to 0 %
			moves = append(moves, fmt.Sprintf("%s %.0f %%", destinationName(l, d), d.GetSharePercent()))
		}
	}
	if len(moves) == 0 {
		return "-"
	}
	return strings.Join(brief.Most(moves, 3), ", ")
}

func describeFullest(l *whatifpb.Loss) string {
	var fullest *whatifpb.Destination
	for _, d := range l.GetDestinations() {
		if d.GetFullestService() != "" && (fullest == nil || d.GetAfterPercent() > fullest.GetAfterPercent()) {
			fullest = d
		}
	}
	if fullest == nil {
		return "-"
	}
	return fmt.Sprintf("%.0f %% (%s in %s)", fullest.GetAfterPercent(), fullest.GetFullestService(), fullest.GetRegion())
}

func printDestinations(p *output.Printer, l *whatifpb.Loss) {
	p.Row("DESTINATION", "TAKES", "FULLEST SERVICE", "NOW", "AFTER THE LOSS")
	for _, d := range l.GetDestinations() {
		service, before, after := "-", "-", "-"
		if d.GetFullestService() != "" {
			service = d.GetFullestService()
			before = fmt.Sprintf("%.0f %%", d.GetBeforePercent())
			after = fmt.Sprintf("%.0f %%", d.GetAfterPercent())
		}
		p.Row(destinationName(l, d), fmt.Sprintf("%.0f %%", d.GetSharePercent()), service, before, after)
	}
}

// printHarm prints up to limit broken services, and as many overloaded ones.
func printHarm(p *output.Printer, l *whatifpb.Loss, limit int) {
	broken := l.GetBroken()[:min(len(l.GetBroken()), limit)]
	for _, b := range broken {
		p.Line("  %s breaks: %s", b.GetService(), b.GetReason())
	}
	var services []string
	overloads := map[string][]*whatifpb.Overload{} // by service
	for _, o := range l.GetOverloaded() {
		if overloads[o.GetService()] == nil {
			services = append(services, o.GetService())
		}
		overloads[o.GetService()] = append(overloads[o.GetService()], o)
	}
	services = services[:min(len(services), limit)]
	for _, service := range services {
		p.Line("  %s is overloaded: %s", service, whatif.DescribeReported(overloads[service]))
	}
	if more := int(l.GetBrokenCount()+l.GetOverloadedCount()) - len(broken) - len(services); more > 0 {
		p.Line("  and %d more", more)
	}
}
