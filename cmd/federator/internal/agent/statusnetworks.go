package agent

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/pb"
)

// showOwnNetwork prints the replica's network and its lanes. A lane is a port on the local gateways that forwards to a service in
// another network. t is nil in a federation without networks.
func showOwnNetwork(p *output.Printer, t *pb.TopologyStatus) {
	if t == nil {
		return
	}
	p.Line("network\t%s", t.GetNetwork())
	if lanes := t.GetLanes(); lanes != nil {
		p.Line("lanes\t%s", lanesNote(lanes))
	}
}

func lanesNote(l *pb.LaneStatus) string {
	note := "on the gateways of region " + l.GetRegion()
	if l.GetLimit() > 0 { // lanes are counted only if the gateways are in the replica's own region
		note = fmt.Sprintf("%d open, %d opening, %d released, limit %d", l.GetOpen(), l.GetOpening(), l.GetReleased(), l.GetLimit())
	}
	if l.GetMissing() > 0 { // ports of remote endpoints to which no lane leads
		note += fmt.Sprintf("; %d MISSING", l.GetMissing())
	}
	return note
}

func showGateways(p *output.Printer, gateways []*pb.GatewayStatus) {
	if len(gateways) == 0 {
		return
	}
	p.Gap()
	p.Row("GATEWAY", "REGION", "NETWORK", "STATE", "ADDRESS", "ADVERTISED", "NOTE")
	for _, g := range gateways {
		advertised := cmp.Or(strings.Join(g.GetAdvertised(), ", "), "pending")
		p.Row(g.GetName(), g.GetRegion(), g.GetNetwork(), g.GetState(), g.GetAddress(), output.Remark(advertised), output.Remark(g.GetError()))
	}
}

func showPaths(p *output.Printer, paths []*pb.PathStatus) {
	if len(paths) == 0 {
		return
	}
	p.Gap()
	p.Row("PATH TO", "NETWORK", "STATE", "SINCE", "LOCAL GATEWAYS", "NOTE")
	for _, path := range paths {
		p.Row(path.GetRegion(), path.GetNetwork(), path.GetState(), output.Time(path.GetSince()), len(path.GetGateways()), output.Remark(path.GetError()))
	}
}
