package agent

import (
	"slices"
	"testing"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
)

func TestUpgradeStepsNameWhatMustChange(t *testing.T) {
	at := func(protocol uint32) []*pb.Member {
		return []*pb.Member{{Replica: &pb.Replica{Region: "west", Name: "a", MaxProtocol: protocol}}}
	}
	released := at(raftprotocol.OldestPeer)
	regions := []*pb.RegionStatus{{Name: "west"}, {Name: "east", Removed: true}}
	for name, c := range map[string]struct {
		members []*pb.Member
		regions []*pb.RegionStatus
		problem string
		want    []string
	}{
		"nothing to do":                      {members: released, regions: regions[:1], problem: "few-replicas"},
		"a replica before the last release":  {members: at(raftprotocol.OldestPeer - 1), want: []string{"error: replica west/a"}},
		"an old bootstrap":                   {members: released, problem: "old-bootstrap", want: []string{"error: subject"}},
		"a replica that was not examined":    {members: released, problem: "replica-unchecked", want: []string{"error: subject"}},
		"a removed region":                   {members: released, regions: regions, want: []string{"info: region east"}},
		"a removed region after the upgrade": {members: at(raftprotocol.Newest), regions: regions},
	} {
		steps := findUpgradeSteps(c.members, c.regions, []*pb.Problem{{Code: c.problem, Severity: "info", Subject: "subject"}})
		got := lists.Map(steps, func(p *pb.Problem) string { return p.GetSeverity() + ": " + p.GetSubject() })
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
