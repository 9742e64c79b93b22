package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) resolveCmd() *cobra.Command {
	var request pb.ResolveRequest
	cmd := a.Ask("resolve NAMESPACE/NAME | URL", "Explain which endpoints a client gets, and why", cobra.ExactArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			request.Service = args[0]
			r, err := agent.Resolve(ctx, &request)
			return r, func(p *output.Printer) { showResolution(p, r) }, err
		})
	cmd.Flags().StringVar(&request.From, "from", "", "the client's locality: REGION or REGION/ZONE (default: where the replica is)")
	cmd.Flags().StringVar(&request.ClientAddress, "client-address", "", "look up the client's locality from this IP address, instead of --from")
	cmd.Flags().StringVar(&request.Port, "port", "", "resolve as for xDS clients of this port (name or number), excluding clusters that lack it")
	usage.Exclusive(cmd, "from", "client-address")
	a.addRequestFlags(cmd, &request)
	return cmd
}

func showResolution(p *output.Printer, r *pb.ResolveResponse) {
	p.Line("service\t%s", r.GetService())
	p.Line("from\t%s", strings.TrimSpace(r.GetFrom()+" "+r.GetFromReason()))
	p.Line("policy\t%s", cmp.Or(r.GetPolicy(), "built-in"))
	if r.GetDrill() != "" {
		p.Line("drill\t%s", r.GetDrill())
	}
	if r.GetPanic() {
		p.Line("panic\tyes: too few endpoints are healthy, so health is ignored")
	}
	if r.GetStale() {
		p.Line("stale\tyes: some of this data may be out of date")
	}
	if split := r.GetSplit(); split != nil {
		p.Line("split\t%s", strings.Join(split.GetSources(), ", "))
	}
	if versions := r.GetSplit().GetVersions(); len(versions) > 0 {
		p.Gap()
		showVersions(p, versions)
	}
	p.Gap()
	showLocalities(p, r.GetPriorities())
	p.Gap()
	showAddresses(p, r.GetPriorities())
	if leftOut := omitted(r); len(leftOut) > 0 {
		p.Gap()
		p.Row("LEFT OUT", "WHY")
		for _, o := range leftOut {
			p.Row(o.GetSubject(), strings.TrimPrefix(o.GetReason(), o.GetSubject()+" omitted: "))
		}
	}
	p.Gap()
	for _, sentence := range r.GetRemarks() {
		p.Line("%s", sentence)
	}
	p.Line("DNS answers: %s", cmp.Or(strings.Join(r.GetDnsAnswers(), " "), "nothing"))
}

// omitted returns what was left out of the answer. It skips the listed localities, whose endpoints the address table explains.
func omitted(r *pb.ResolveResponse) []*pb.Omission {
	var listed []string
	for _, priority := range r.GetPriorities() {
		for _, l := range priority.GetLocalities() {
			listed = append(listed, localityName(l))
		}
	}
	return slices.DeleteFunc(slices.Clone(r.GetOmissions()), func(o *pb.Omission) bool { return slices.Contains(listed, o.GetSubject()) })
}

// showLocalities lists where the traffic goes, in order of priority.
// LOAD and HEALTH belong to the priority and arrive in percent. SHARE belongs to the locality and arrives in basis points (Bp).
func showLocalities(p *output.Printer, priorities []*pb.ResolvedPriority) {
	p.Row("PRIORITY", "LOAD", "HEALTH", "LOCALITY", "SHARE", "RTT", "WHY")
	for _, priority := range priorities {
		load, health := percent(priority.GetLoadPercent()*100), percent(priority.GetHealthPercent()*100)
		for _, l := range priority.GetLocalities() {
			why := strings.Trim(priority.GetReason()+"; "+l.GetReason(), "; ")
			p.Row(priority.GetPriority(), load, health, localityName(l), percent(l.GetShareBp()), output.Rounded(l.GetRtt()), why)
		}
	}
}

func showAddresses(p *output.Printer, priorities []*pb.ResolvedPriority) {
	p.Row("ADDRESS", "LOCALITY", "CLUSTER", "WEIGHT", "HEALTH", "SERVES", "WHY")
	for _, priority := range priorities {
		for _, l := range priority.GetLocalities() {
			for _, e := range l.GetEndpoints() {
				p.Row(reachedAt(e, l), localityName(l), e.GetCluster(), e.GetWeight(), e.GetHealth(), cmp.Or(output.Yes(e.GetServes()), "no"), e.GetReason())
			}
		}
	}
}

// reachedAt returns the address of an endpoint. For one in another network, it adds that network and the first lanes, which are the
// ports on the local gateways that forward to the endpoint.
func reachedAt(e *pb.ResolvedEndpoint, l *pb.ResolvedLocality) string {
	const maxLanes = 2
	text, lanes := e.GetAddress(), e.GetLanes().GetAddresses()
	if l.GetNetwork() != "" {
		text += " in " + l.GetNetwork()
	}
	if len(lanes) > 0 {
		text += ", via " + strings.Join(lanes[:min(len(lanes), maxLanes)], " ")
	}
	if len(lanes) > maxLanes {
		text += fmt.Sprintf(" and %d more", len(lanes)-maxLanes)
	}
	return text
}

func localityName(l *pb.ResolvedLocality) string {
	return strings.TrimSuffix(l.GetRegion()+"/"+l.GetZone(), "/")
}

// percent formats a value that is given in hundredths of a percent.
func percent(basisPoints uint32) string {
	if basisPoints%100 == 0 {
		return fmt.Sprintf("%d%%", basisPoints/100)
	}
	return fmt.Sprintf("%d.%02d%%", basisPoints/100, basisPoints%100)
}
