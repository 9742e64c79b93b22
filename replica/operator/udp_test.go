package operator

import (
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// Each direction in which UDP is blocked gives one problem, and is not reported again as an unreachable address. In the fixture, this
// replica and e0 of eu-central both have the gossip address 127.0.0.1:7946.
func TestCheckReportsBlockedUDPOnceWithDirection(t *testing.T) {
	f := newFixture(t)
	e0 := &f.gossip.members[0]
	e0.LostHere = true // UDP from e0 does not arrive here
	found := func() []string {
		answer, err := f.server.Check(t.Context(), &pb.CheckRequest{})
		must.OK(f.t, err)
		var list []string
		for _, p := range answer.GetProblems() {
			if p.GetCode() == "udp-blocked" || p.GetCode() == "address-unreached" {
				list = append(list, p.GetFound())
			}
		}
		return list
	}
	const inbound = "UDP from eu-central/e0 (127.0.0.1:7946) to this replica (127.0.0.1:7946) does not arrive; TCP does"
	if got := found(); len(got) != 1 || !strings.HasPrefix(got[0], inbound) {
		t.Errorf("expected %q, found %q", inbound, got)
	}
	e0.LostThere = true // nor does UDP from here arrive at e0
	const outbound = "UDP from this replica to eu-central/e0 (127.0.0.1:7946) does not arrive; TCP does"
	if got := found(); len(got) != 2 || !slices.ContainsFunc(got, func(s string) bool { return strings.HasPrefix(s, outbound) }) {
		t.Errorf("expected %q as well, found %q", outbound, got)
	}
	status, err := f.server.Status(t.Context(), &pb.StatusRequest{})
	must.OK(f.t, err)
	if got := status.GetAddressProblems(); len(got) != 2 {
		t.Errorf("expected both ways in status, found %q", got)
	}
}
