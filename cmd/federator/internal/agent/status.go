package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/cmd/federator/internal/drill"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) statusCmd() *cobra.Command {
	return a.Ask("status", "Show the state of the federation as one replica sees it", cobra.NoArgs,
		func(ctx context.Context, agent pb.OperatorClient, _ []string) (proto.Message, output.Show, error) {
			s, err := agent.Status(ctx, &pb.StatusRequest{})
			return s, func(p *output.Printer) { showStatus(p, s) }, err
		})
}

func showStatus(p *output.Printer, s *pb.StatusResponse) {
	self := s.GetSelf()
	p.Line("replica\t%s of %s, cluster %s, up %s", self.GetName(), self.GetRegion(), self.GetCluster(), output.Rounded(s.GetUptime()))
	p.Line("trust domain\t%s, zone %s", s.GetTrustDomain(), s.GetZone())
	p.Line("version\t%s (protocol %d)", s.GetBuild().GetVersion(), s.GetBuild().GetProtocol())
	p.Line("health\t%s", s.GetHealth())
	for _, reason := range s.GetHealthReasons() {
		p.Line("\t%s", shortenError(reason))
	}
	if s.GetReady() {
		p.Line("ready\tyes")
	} else {
		p.Line("ready\tNO, waiting for %s", strings.Join(s.GetWaitingFor(), ", "))
	}
	for _, problem := range s.GetAddressProblems() {
		p.Line("address\t%s", problem)
	}
	if s.GetIsolated() {
		p.Line("isolated\tYES: every other region is unreachable, so the fault is probably in this region")
	}
	raft := s.GetRaft()
	p.Line("raft\t%s, leader %s, term %d, applied %d of %d",
		raft.GetState(), cmp.Or(raft.GetLeader(), "none"), raft.GetTerm(), raft.GetAppliedIndex(), raft.GetCommitIndex())
	if raft.GetHalted() != "" {
		p.Line("halted\t%s", raft.GetHalted())
	}
	p.Line("certificate\t%s until %s", s.GetCertificate().GetId(), output.Time(s.GetCertificate().GetNotAfter()))
	if failed := s.GetCertificate().GetLastError(); failed != "" {
		p.Line("renewal\tFAILS: %s", failed)
	}
	p.Line("serves\t%d services, %d endpoints", s.GetServices(), s.GetEndpoints())
	if i := s.GetImports(); i != nil {
		p.Line("imports\t%s", importsNote(i))
	}
	showOwnNetwork(p, s.GetTopology())
	for _, note := range s.GetNotes() {
		p.Line("note\t%s", note)
	}
	p.Gap()
	showRegions(p, s.GetRegions())
	p.Gap()
	showClusters(p, s.GetClusters())
	showGateways(p, s.GetTopology().GetGateways())
	showPaths(p, s.GetTopology().GetPaths())
	if evacuations := slices.Concat(s.GetEvacuations(), s.GetScopedEvacuations()); len(evacuations) > 0 {
		p.Gap()
		drill.ShowEvacuations(p, evacuations)
	}
	if len(s.GetDrills()) > 0 {
		p.Gap()
		drill.ShowDrills(p, s.GetDrills())
	}
}

// importsNote summarizes the state of the cluster's ServiceImports, which one replica at a time writes.
func importsNote(i *pb.ImportsStatus) string {
	note := "written by " + cmp.Or(i.GetHolder(), "nobody")
	if i.GetWriter() {
		note = fmt.Sprintf("%d, written by this replica", i.GetImports())
	}
	if i.GetUnansweredSince() != nil {
		note += ", STALE: the API server has not answered since " + output.Time(i.GetUnansweredSince())
	}
	if n := len(i.GetForeign()); n > 0 {
		note += fmt.Sprintf(", %d conflicting object(s)", n)
	}
	if n := len(i.GetContested()); n > 0 {
		note += fmt.Sprintf(", %d object(s) that another controller keeps reverting", n)
	}
	return note
}

func showRegions(p *output.Printer, regions []*pb.RegionStatus) {
	hasNetworks := slices.ContainsFunc(regions, func(r *pb.RegionStatus) bool { return r.GetNetwork() != "" })
	row := func(cells ...any) {
		if !hasNetworks {
			cells = slices.Delete(cells, 1, 2) // the column NETWORK
		}
		p.Row(cells...)
	}
	row("REGION", "NETWORK", "REACH", "DATA", "AGE", "LAG", "VERSION", "REPLICAS", "LEADER", "RTT", "NOTE")
	for _, r := range regions {
		replicas := output.Count(r.GetReplicasAlive()) + "/" + output.Count(r.GetReplicas())
		version := output.Count(r.GetEpoch()) + "." + output.Count(r.GetSeq())
		row(r.GetName(), r.GetNetwork(), r.GetReach(), r.GetFreshness(), output.Rounded(r.GetDataAge()), r.GetLag(),
			version, replicas, r.GetLeader(), output.Rounded(r.GetRtt()), output.Remark(regionNote(r)))
	}
}

func regionNote(r *pb.RegionStatus) string {
	var notes []string
	add := func(set bool, note string) {
		if set {
			notes = append(notes, note)
		}
	}
	add(r.GetOwn(), "own")
	add(r.GetAuthority(), "authority")
	add(r.GetHealth() != "" && r.GetHealth() != "healthy", "health "+r.GetHealth())
	add(r.GetEvacuated(), "evacuated")
	add(r.GetRelayedBy() != "", "data relayed by another replica of "+r.GetRelayedBy())
	add(r.GetNote() != "", r.GetNote())
	add(r.GetStreamError() != "", "stream: "+r.GetStreamError())
	return strings.Join(notes, ", ")
}

// shortenError shortens a multi-line error for a table cell. It keeps the first line, and the second
// if the first ends in a colon, and says how many lines it omitted.
func shortenError(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	n := 1
	if strings.HasSuffix(lines[0], ":") {
		n = min(2, len(lines))
	}
	first := strings.Join(strings.Fields(strings.Join(lines[:n], " ")), " ")
	if rest := len(lines) - n; rest > 0 {
		return fmt.Sprintf("%s (and %d more, see federator check)", first, rest)
	}
	return first
}

func showClusters(p *output.Printer, clusters []*pb.ClusterStatus) {
	p.Row("CLUSTER", "REGION", "HEALTH OWNER", "SERVICES", "ENDPOINTS", "UNHEALTHY", "REFUSED", "SOURCE")
	for _, c := range clusters {
		source := "ok"
		if c.GetSourceError() != "" {
			source = "STALE since " + output.Time(c.GetStaleSince()) + ": " + shortenError(c.GetSourceError())
		}
		p.Row(c.GetName(), c.GetRegion(), c.GetHealthOwner(), c.GetServices(), c.GetEndpoints(), c.GetUnhealthy(), c.GetRefused(), output.Remark(source))
	}
}
