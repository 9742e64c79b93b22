package drill

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/api/whatifpb"
	"github.com/federator/federator/internal/brief"
)

func (a *app) whatIfCmd() *cobra.Command {
	request := &whatifpb.AnalyzeRequest{}
	var probing probe
	cmd := &cobra.Command{
		Use: "what-if [REGION[/ZONE]...]", Short: "Show what the loss of a region, a zone or a cluster would do", Args: usage.Args(cobra.ArbitraryArgs),
		Long: `Show what the loss of each region, zone and cluster would do now: where its traffic would go,
how full the other regions would be, which services would break, and whether a region would
lose its quorum with a cluster. Nothing is changed.

The places that you name are lost together. As in "federator evacuate", a region that is named
beside one of its clusters stands only for that cluster.

The result is "unproven" if traffic would move, and a capacity or a part of the demand is not
known. The exit code is 3 if a loss would overload or break a service, if a result is
unproven, or if something is down already.`,
		Example: `  federator what-if
  federator what-if --factor 3
  federator what-if us-west
  federator what-if us-west eu-central/a
  federator what-if --cluster west-1
  federator what-if --service shop/checkout`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if slices.Contains(args, "") {
				return usage.Errorf("a place is empty: expected REGION or REGION/ZONE")
			}
			if !(request.Factor >= whatif.MinFactor && request.Factor <= whatif.MaxFactor) {
				return usage.Errorf("--factor: expected %g to %d, found %g", whatif.MinFactor, whatif.MaxFactor, request.Factor)
			}
			if len(args) > 0 {
				request.Scope = args[0]
				request.Places = args[1:]
			}
			if err := probing.run(cmd.Context(), a, request.Service); err != nil {
				return err
			}
			return a.WithConn(cmd.Context(), func(ctx context.Context, conn grpc.ClientConnInterface) error {
				r, err := whatifpb.NewWhatIfClient(conn).Analyze(ctx, request)
				if err != nil {
					return err
				}
				probing.amendAnalysis(r)
				err = a.Print(r, func(p *output.Printer) { printAnalysis(p, r, len(args)+len(request.Clusters) > 0) })
				if err == nil && !isProven(r) {
					return cli.ErrProblems
				}
				return err
			})
		},
	}
	cmd.Flags().StringVar(&request.Service, "service", "", "show only this service, as NAMESPACE/NAME")
	cmd.Flags().StringSliceVar(&request.Clusters, "cluster", nil, "a cluster that is lost; repeatable")
	probing.add(cmd)
	cmd.Flags().Float64Var(&request.Factor, "factor", 1, "multiply all demand by this, to ask about a peak")
	return cmd
}

func isHarmful(l *whatifpb.Loss) bool {
	return l.GetVerdict() != whatif.OK && l.GetVerdict() != whatif.Unknown
}

func isProven(a *whatifpb.Analysis) bool {
	return a.GetServicesDown() == 0 && !slices.ContainsFunc(allLosses(a), func(l *whatifpb.Loss) bool { return l.GetVerdict() != whatif.OK })
}

// allLosses returns the losses in the order of their regions, each followed by its zones and then by its clusters.
func allLosses(a *whatifpb.Analysis) []*whatifpb.Loss {
	losses := slices.Concat(a.GetLosses(), a.GetOtherLosses())
	slices.SortStableFunc(losses, func(a, b *whatifpb.Loss) int { return strings.Compare(a.GetRegion(), b.GetRegion()) })
	return losses
}

func lostPlaces(l *whatifpb.Loss) (lost whatif.Outage) {
	for _, place := range l.GetPlaces() {
		lost = append(lost, catalog.Scope{Region: place.GetRegion(), Zone: place.GetZone(), Cluster: place.GetCluster()})
	}
	return lost
}

func describeResult(l *whatifpb.Loss) string {
	switch {
	case l.GetAlreadyDown():
		return "already down"
	case len(l.GetQuorumLosses()) == 0:
		return verdictText(l)
	case l.GetVerdict() != whatif.OK:
		return verdictText(l) + ", no quorum"
	}
	return "no quorum"
}

// printAnalysis prints a summary of each loss, or all its details if detailed is true.
func printAnalysis(p *output.Printer, a *whatifpb.Analysis, detailed bool) {
	const maxServices, maxNeeds = 5, 20
	losses := allLosses(a)
	if factor := a.GetFactor(); factor != 1 {
		p.Line("at %g times the known demand:", factor)
	}
	p.Row("LOSS OF", "RESULT", "SERVICES", "REQUESTS/S", "TRAFFIC MOVES TO", "FULLEST")
	for _, loss := range losses {
		p.Row(lostPlaces(loss).String(), describeResult(loss), fmt.Sprint(loss.GetServices()),
			describeRate(loss), describeMoves(loss), describeFullest(loss))
	}
	for _, loss := range losses {
		if detailed && len(loss.GetDestinations()) > 0 {
			p.Gap()
			printDestinations(p, loss)
		}
		if !isHarmful(loss) && len(loss.GetQuorumLosses()) == 0 {
			continue
		}
		p.Gap()
		p.Line("without %s:", lostPlaces(loss))
		if detailed {
			printHarm(p, loss, len(loss.GetBroken())+len(loss.GetOverloaded()))
		} else {
			printHarm(p, loss, maxServices)
		}
		printQuorumLosses(p, loss)
	}
	unmetNeeds := slices.DeleteFunc(slices.Clone(a.GetNeeds()), func(n *whatifpb.Need) bool { return n.GetAvailable() >= n.GetNeeded() })
	if len(unmetNeeds) > 0 && slices.ContainsFunc(losses, isHarmful) {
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
	if slices.ContainsFunc(lostPlaces(l), func(place catalog.Scope) bool { return place.Region == d.GetRegion() }) {
		return "rest of " + d.GetRegion()
	}
	return d.GetRegion()
}

// describeRate shows the known requests. Only a loss that passes, or that has already happened, proves that there are none.
func describeRate(l *whatifpb.Loss) string {
	if l.GetRequestsPerSecond() == 0 && l.GetVerdict() != whatif.OK && !l.GetAlreadyDown() {
		return formatTraffic(nil)
	}
	return fmt.Sprintf("%.0f", l.GetRequestsPerSecond())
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

func printQuorumLosses(p *output.Printer, l *whatifpb.Loss) {
	for _, q := range l.GetQuorumLosses() {
		p.Line("  %s loses its quorum: %s", q.GetRegion(), q.GetCause())
		p.Line("    stops:      %s", q.GetStops())
		p.Line("    continues:  %s", q.GetContinues())
		p.Line("    do:         %s", q.GetCures())
	}
}

// verdictText uses the three words of plans and reports, and adds the cause of a failure.
func verdictText(l *whatifpb.Loss) string {
	switch l.GetVerdict() {
	case whatif.OK:
		return string(drill.Passed)
	case whatif.Unknown:
		return string(drill.Unproven)
	}
	return string(drill.Failed) + ": " + l.GetVerdict()
}
