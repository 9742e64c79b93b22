package operator

import (
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/internal/test/must"
	"github.com/federator/federator/peering/pb"
)

func TestCheckReportsBlockedUDPOnceWithDirection(t *testing.T) {
	f := newFixture(t)
	e0 := &f.gossip.members[0]
	e0.LostHere = true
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
	const here = "UDP from eu-central/e0 (127.0.0.1:7946) to this replica (127.0.0.1:7946) does not arrive; TCP does"
	if got := found(); len(got) != 1 || !strings.HasPrefix(got[0], here) {
		t.Errorf("expected %q, found %q", here, got)
	}
	e0.LostThere = true
	const there = "UDP from this replica to eu-central/e0 (127.0.0.1:7946) does not arrive; TCP does"
	if got := found(); len(got) != 2 || !slices.ContainsFunc(got, func(s string) bool { return strings.HasPrefix(s, there) }) {
		t.Errorf("expected %q as well, found %q", there, got)
	}
	status, err := f.server.Status(t.Context(), &pb.StatusRequest{})
	must.OK(f.t, err)
	if got := status.GetAddressProblems(); len(got) != 2 {
		t.Errorf("expected both ways in status, found %q", got)
	}
}
